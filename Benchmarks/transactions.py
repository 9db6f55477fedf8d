#!/usr/bin/env python3
"""Measures sagas, TCC and two-phase commit over two databases; prints a Markdown table.

usage: Benchmarks/transactions.py [--seconds N] [--rounds N] [--clients N] [--program PROGRAM]

A transaction moves one unit between accounts in two databases; the coordinator has a third. Every commit is synced. Each figure is
the median of the rounds, in which the rows alternate. CPU is that of the program and of PostgreSQL together.
"""

import argparse
import os
import statistics
import tempfile

from programs import TICK, build_swift, run
from sql import postgres, quietly

ROWS = [
    ("saga of two empty steps", "empty", "SQLite"), ("saga of two empty steps", "empty", "PostgreSQL"),
    ("saga", "saga", "SQLite"), ("saga", "saga", "PostgreSQL"), ("TCC", "tcc", "SQLite"), ("TCC", "tcc", "PostgreSQL"),
    ("two-phase commit", "2pc", "PostgreSQL"),
]


def server_cpu(url):
    """Returns a function that tells the CPU seconds of the server's processes, ended ones included."""
    folder = quietly("psql", "-XAtc", "SHOW data_directory", url).strip()
    with open(os.path.join(folder, "postmaster.pid"), encoding="utf-8") as file:
        postmaster = file.readline().strip()

    def seconds():
        ticks = 0
        for pid in filter(str.isdigit, os.listdir("/proc")):
            try:
                with open(f"/proc/{pid}/stat", encoding="utf-8", errors="replace") as stat:
                    fields = stat.read().rsplit(")", 1)[1].split()
            except OSError:
                continue
            if postmaster in (pid, fields[1]):
                ticks += sum(map(int, fields[11:15]))
        return ticks / TICK

    return seconds


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seconds", type=int, default=5)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--clients", type=int, default=256)
    parser.add_argument("--program", help="a transaction-benchmark that is built already")
    arguments = parser.parse_args()
    program = arguments.program or build_swift("transaction-benchmark")
    with postgres("-c max_prepared_transactions=1000") as new_database:
        server = server_cpu(new_database())

        def measure(kind, engine):
            with tempfile.TemporaryDirectory() as folder:
                places = [os.path.join(folder, name) if engine == "SQLite" else new_database() for name in "abc"]
                before = server()
                figures, cpu = run([program, kind, arguments.clients, arguments.seconds, *places])
                of_server = server() - before if engine == "PostgreSQL" else 0
            return figures["rate"], (cpu + of_server) / figures["count"] * 1e6, of_server / figures["count"] * 1e6

        rounds = [[measure(kind, engine) for _, kind, engine in ROWS] for _ in range(arguments.rounds)]
    print("| | on | a second | µs of CPU each | of which in PostgreSQL |\n" + "| --- " * 5 + "|")
    for (name, _, engine), results in zip(ROWS, zip(*rounds)):
        rate, cpu, of_server = map(statistics.median, zip(*results))
        print(f"| {name} | {engine} | {rate:,.0f} | {cpu:,.0f} | {f'{of_server:,.0f}' if of_server else ''} |")


if __name__ == "__main__":
    main()
