#!/usr/bin/env python3
"""Measures ApusPostgres beside pgbench, and the shop on PostgreSQL beside SQLite; prints Markdown tables.

usage: Benchmarks/Data/sql/run.py [--seconds N] [--rounds N] [--buyers N] [--only statements|shop] [--shop PROGRAM] [--apus PROGRAM]

The server has its default settings (synchronous_commit=on), and is reached by TCP on the loopback. Each figure is the median of the
rounds, in which the sides alternate.
"""

import argparse
import contextlib
import glob
import os
import re
import subprocess
import sys
import tempfile
import uuid

sys.path.append(os.path.join(os.path.dirname(__file__), "../.."))
import Programs.orders.run as orders
from Support.programs import build_swift, free_port, medians, run

STATEMENTS = {
    "select": "SELECT abalance FROM pgbench_accounts WHERE aid = :id",
    "update": "UPDATE pgbench_accounts SET abalance = abalance + 1 WHERE aid = :id",
}


def quietly(*command, **options):
    return subprocess.run(command, check=True, capture_output=True, text=True, **options).stdout


@contextlib.contextmanager
def postgres(options=""):
    """Yields a function that returns the URL of a new database."""
    os.environ["PATH"] = ":".join([os.environ["PATH"], *sorted(glob.glob("/usr/lib/postgresql/*/bin"), reverse=True)])
    owner, port = {"user": "nobody"} if os.getuid() == 0 else {}, free_port()

    def new_database():
        name = uuid.uuid4().hex
        quietly("createdb", "-h", "127.0.0.1", "-p", str(port), "-U", "postgres", name)
        return f"postgres://postgres@127.0.0.1:{port}/{name}"

    with tempfile.TemporaryDirectory() as folder:
        os.chmod(folder, 0o1777)
        quietly("initdb", "-D", "data", "-U", "postgres", "-E", "UTF8", "--no-locale", cwd=folder, **owner)
        quietly("pg_ctl", "start", "-D", "data", "-l", "log", "-o", f"-p {port} -k '' {options}", cwd=folder, **owner)
        try:
            yield new_database
        finally:
            quietly("pg_ctl", "stop", "-D", "data", "-m", "immediate", cwd=folder, **owner)


def postmaster(url):
    """Returns the process ID of the server."""
    folder = quietly("psql", "-XAtc", "SHOW data_directory", url).strip()
    with open(os.path.join(folder, "postmaster.pid"), encoding="utf-8") as file:
        return int(file.readline())


def statements(url, arguments):
    program, seconds = build_swift("sql-benchmark"), max(1, arguments.seconds // 3)
    quietly("pgbench", "-i", url)
    print("| | clients | pgbench /s | `query`, `execute` /s | ratio | `read`, `transaction` /s | ratio |\n" + "| --- " * 7 + "|")
    for name, sql in STATEMENTS.items():
        for clients in (1, 8, 64):
            def pgbench():
                text = quietly("pgbench", "-n", "-M", "prepared", "-f", "-", f"-c{clients}", f"-j{min(clients, os.cpu_count())}",
                               f"-T{seconds}", url, input=f"\\set id random(1, 100000)\n{sql};\n")
                return float(re.search(r"tps = ([\d.]+)", text).group(1))

            def ours(form):
                return lambda: run([program, url, name, form, clients, seconds])[0]["rate"]

            peer, single, body = medians([pgbench, ours("statement"), ours("body")], arguments.rounds)
            print(f"| {name} | {clients} | {peer:,.0f} | {single:,.0f} | {single / peer:.2f} | {body:,.0f} | {body / peer:.2f} |", flush=True)


def shop(new_database, arguments):
    program, apus = arguments.shop or orders.build_now(), arguments.apus or orders.build_now("apus")

    def with_control_plane():
        plane, peer = (f"http://127.0.0.1:{free_port()}" for _ in range(2))
        with tempfile.TemporaryDirectory() as data, subprocess.Popen(
            [apus, "server", "--data-dir", data, "--listen-client-urls", plane, "--advertise-client-urls", plane, "--listen-peer-urls", peer],
            stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
        ) as node:
            try:
                return orders.measure(program, arguments, new_database(), ["--endpoints", plane])
            finally:
                node.terminate()

    sides = {
        "SQLite": lambda: orders.measure(program, arguments),
        "PostgreSQL": lambda: orders.measure(program, arguments, new_database()),
        "PostgreSQL and a control plane": with_control_plane,
    }
    rates = medians(sides.values(), arguments.rounds)
    print("\n| `shop run` on | orders /s | ratio |\n| --- | --- | --- |")
    for name, rate in zip(sides, rates):
        print(f"| {name} | {rate:,.0f} | {rate / rates[0]:.2f} |")


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seconds", type=int, default=8)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--buyers", type=int, default=64)
    parser.add_argument("--shop", help="a program that is built already")
    parser.add_argument("--apus", help="likewise")
    parser.add_argument("--only", choices=["statements", "shop"])
    arguments = parser.parse_args()
    with postgres() as new_database:
        if arguments.only != "shop":
            statements(new_database(), arguments)
        if arguments.only != "statements":
            shop(new_database, arguments)


if __name__ == "__main__":
    main()
