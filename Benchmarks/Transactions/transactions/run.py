#!/usr/bin/env python3
"""Measures sagas, TCC and two-phase commit over two databases, and the sagas also on DBOS and Temporal; prints a Markdown table.

usage: Benchmarks/Transactions/transactions/run.py [--seconds N] [--rounds N] [--clients N] [--program PROGRAM] [--engines NAME ...] [--temporal PROGRAM]

A transaction moves one unit between accounts in two databases; the coordinator has a third. Every commit is synced. Each figure is
the median of the rounds, in which the rows alternate. CPU is that of the program and of its server together.
"""

import argparse
import functools
import os
import shutil
import statistics
import sys
import tempfile

sys.path.append(os.path.join(os.path.dirname(__file__), "../.."))
from Support.programs import CACHE, HERE, build_swift, free_port, run, serving, tree_cpu_seconds
from Data.sql.run import postgres, postmaster

EMPTY = "saga of two empty steps"
ROWS = [
    (EMPTY, "empty", "SQLite"), (EMPTY, "empty", "PostgreSQL"),
    ("saga", "saga", "SQLite"), ("saga", "saga", "PostgreSQL"), ("TCC", "tcc", "SQLite"), ("TCC", "tcc", "PostgreSQL"),
    ("two-phase commit", "2pc", "PostgreSQL"),
]
ENGINES = ["Apus", "DBOS", "Temporal"]
TEMPORAL_SETTINGS = [
    "frontend.enableServerVersionCheck=false", "system.enableActivityEagerExecution=true",
    "matching.numTaskqueueReadPartitions=1", "matching.numTaskqueueWritePartitions=1",
]


class Sides:
    """Each method returns the rate, and the microseconds of CPU for a transaction: all of them, and the server's."""

    def __init__(self, arguments, new_database):
        self.arguments, self.new_database, self.postmaster = arguments, new_database, postmaster(new_database())

    def apus(self, kind, database):
        with tempfile.TemporaryDirectory() as folder:
            places = [os.path.join(folder, name) if database == "SQLite" else self.new_database() for name in "abc"]
            before = tree_cpu_seconds(self.postmaster)
            figures, cpu = run([self.arguments.program, kind, self.arguments.clients, self.arguments.seconds, *places])
            of_server = tree_cpu_seconds(self.postmaster) - before if database == "PostgreSQL" else 0
        return figures["rate"], (cpu + of_server) / figures["count"] * 1e6, of_server / figures["count"] * 1e6

    def dbos(self, kind, database):
        with tempfile.TemporaryDirectory() as folder:
            if database == "SQLite":
                return self.peer("on_dbos.py", kind, folder, f"sqlite:///{folder}/dbos.db")
            url = self.new_database().replace("postgres://postgres@", "postgresql://postgres:unused@")
            return self.peer("on_dbos.py", kind, folder, url, "--server", self.postmaster)

    def temporal(self, kind, *flags):
        with tempfile.TemporaryDirectory() as folder:
            port = free_port()
            command = [self.arguments.temporal, "server", "start-dev", "--headless", "--ip", "127.0.0.1", "--port", port, "--log-level", "never",
                       "--db-filename", f"{folder}/temporal.db", "--sqlite-pragma", "journal_mode=WAL", "--sqlite-pragma", "synchronous=FULL"]
            command += [f"--dynamic-config-value={setting}" for setting in TEMPORAL_SETTINGS]
            with serving(command, port, TEMPORAL_VERSION_CHECK_DISABLED="1") as server:
                return self.peer("on_temporal.py", kind, folder, f"127.0.0.1:{port}", "--server", server.pid, *flags)

    def peer(self, script, kind, *words):
        command = [sys.executable, os.path.join(HERE, "Transactions/transactions/durable", script), kind, self.arguments.clients, self.arguments.seconds, *words]
        figures, _ = run(command, PYTHONPATH=f"{HERE}/Support:{CACHE}/python/durable")
        return figures["rate"], figures["cpu"], figures["server"]

    def rows(self):
        """Yields the name, the engine, the database and the measuring function of each row."""
        for name, kind, database in ROWS:
            yield name, "Apus", database, functools.partial(self.apus, kind, database)
        for name, kind in ((EMPTY, "empty"), ("saga", "saga")):
            for database in ("SQLite", "PostgreSQL"):
                yield name, "DBOS", database, functools.partial(self.dbos, kind, database)
            yield name, "Temporal", "SQLite", functools.partial(self.temporal, kind)
            yield f"{name}, as local activities", "Temporal", "SQLite", functools.partial(self.temporal, kind, "--local")


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seconds", type=int, default=5)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--clients", type=int, default=256)
    parser.add_argument("--program", help="a transaction-benchmark that is built already")
    parser.add_argument("--engines", nargs="+", choices=ENGINES, default=ENGINES)
    parser.add_argument("--temporal", default=shutil.which("temporal") or shutil.which(f"{CACHE}/temporal/bin/temporal"), help="Temporal's CLI")
    arguments = parser.parse_args()
    engines = set(arguments.engines)
    if "Temporal" in engines and not arguments.temporal:
        print("Temporal is left out: put its CLI on the PATH, or name it with --temporal.", file=sys.stderr)
        engines.remove("Temporal")
    if "Apus" in engines:
        arguments.program = arguments.program or build_swift("transaction-benchmark")
    with postgres("-c max_prepared_transactions=1000") as new_database:
        rows = [row for row in Sides(arguments, new_database).rows() if row[1] in engines]
        rounds = [[measure() for *_, measure in rows] for _ in range(arguments.rounds)]
    print("| | engine | on | a second | µs of CPU each | of which in the server |\n" + "| --- " * 6 + "|")
    for (name, engine, database, _), results in zip(rows, zip(*rounds)):
        rate, cpu, of_server = map(statistics.median, zip(*results))
        print(f"| {name} | {engine} | {database} | {rate:,.0f} | {cpu:,.0f} | {f'{of_server:,.0f}' if of_server else ''} |")


if __name__ == "__main__":
    main()
