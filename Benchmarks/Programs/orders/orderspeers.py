#!/usr/bin/env python3
"""Measures the shop beside its peers under one load generator, and prints Markdown tables.

prototype  the rate beside that of goorders, which does the same durable work in batches
alone      the latency of a lone buyer's order, beside an earlier commit

The sides alternate, each run has new databases, and each figure is the median of the rounds. CPU is that of the server, PostgreSQL and
the generator together. Bytes are those that the server and PostgreSQL pass to write calls. The shop's rate includes its mails: the
time that it needs for them after the last order is added to the run. Its allocations are counted in one further run.
"""

import argparse
import contextlib
import functools
import glob
import os
import re
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from urllib.parse import urlsplit

sys.path.append(os.path.join(os.path.dirname(__file__), "../.."))
import Programs.orders.run as orders
from Support.latency import delayed
from Support.programs import HERE, build_go, free_port, median, process_tree, tree_cpu_seconds, wait_for_port
from Data.sql.run import postgres, postmaster

MAILS_PER_ORDER = 2
# The mails are complete when none has appeared for so long.
QUIET_SECONDS = 1.5

Figures = dict[str, float]


def written_bytes(pid: int) -> int:
    """Returns the bytes that a process and its children have passed to write calls."""
    total = 0
    for member in process_tree(pid):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError), open(f"/proc/{member}/io", encoding="ascii") as file:
            total += int(re.findall(r"wchar: (\d+)", file.read())[0])
    return total


def seconds_until_quiet(directory: str) -> float:
    """Returns for how long from now files keep appearing in the directory."""
    start = time.time()
    while time.time() - os.stat(directory).st_mtime < QUIET_SECONDS:
        time.sleep(0.2)
    return max(0.0, os.stat(directory).st_mtime - start)


def sql_counts(dashboard: str) -> Figures:
    """Returns the commits and round trips of a shop's process."""
    text = orders.read_metrics(dashboard)
    return {name: sum(map(float, re.findall(rf"(?m)^apus_sql_{name}_total\S* (\S+)", text))) for name in ("commits", "round_trips")}


@contextlib.contextmanager
def database(engine: str, latency_ms: float = 0) -> Iterator[tuple[str | None, list[int]]]:
    """Yields the URL and the process of a new PostgreSQL server, or neither for SQLite."""
    if engine == "sqlite":
        yield None, []
        return
    with postgres() as new_database:
        url = new_database()
        with delayed(url, latency_ms) as delayed_url:
            yield delayed_url, [postmaster(url)]


@dataclass(frozen=True)
class Load:
    """The conditions of a run."""

    goorders: str
    engine: str
    buyers: int
    seconds: float
    warm_up: float

    def buy(self, address: str, pids: list[int], counts: Callable[[], Figures] = dict) -> Figures:
        """Returns the rate, the latencies, and the costs of one order, among them the growth of `counts`."""
        command = [self.goorders, "buy", "-at", address, f"-buyers={self.buyers}", f"-seconds={self.seconds}", f"-warm-up={self.warm_up}"]
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as generator:

            def report() -> Figures:
                assert generator.stdout
                line = generator.stdout.readline() or sys.exit("the load generator failed")
                return {name: float(value) for name, value in re.findall(r"(\w+)=(\S+)", line)}

            def totals() -> Figures:
                return report() | {
                    "cpu": 1e6 * sum(map(tree_cpu_seconds, [generator.pid, *pids])),
                    "kib": sum(map(written_bytes, pids)) / 1024,
                } | counts()

            first, last, latencies = totals(), totals(), report()
        count = last["confirmed"] - first["confirmed"]
        return {name: (last[name] - first[name]) / count for name in first} | latencies | {"rate": count / self.seconds}

    def on_prototype(self, latency_ms: float = 0) -> Figures:
        port = free_port()
        address = f"127.0.0.1:{port}"
        with tempfile.TemporaryDirectory() as data, database(self.engine, latency_ms) as (url, pids):
            flags = [f"-pg={urlsplit(url).port}", f"-database={os.path.basename(url)}"] if url else []
            with subprocess.Popen([self.goorders, "serve", "-at", address, "-data", data, *flags]) as server:
                try:
                    wait_for_port(port, self.goorders)
                    figures = self.buy(address, [server.pid, *pids])
                finally:
                    server.terminate()
        if server.returncode:
            sys.exit("the prototype failed")
        return figures

    def on_shop(self, program: str) -> Figures:
        with database(self.engine) as (url, pids), orders.running(program, url) as shop:
            figures = self.buy(urlsplit(shop.url).netloc, [shop.pid, *pids], lambda: sql_counts(shop.dashboard))
            late = seconds_until_quiet(f"{shop.data}/mail")
            mails, count = len(glob.glob(f"{shop.data}/mail/*.eml")), figures["rate"] * self.seconds
            if mails < MAILS_PER_ORDER * count:
                sys.exit(f"{mails} mails for at least {count:.0f} orders")
        busy = self.seconds + self.warm_up
        return figures | {"rate": figures["rate"] * busy / (busy + late)}

    def allocations(self, program: str) -> float:
        """Counts in a run of its own, because the shared counter slows the shop down."""
        with tempfile.TemporaryDirectory() as directory, open(f"{directory}/count", "w+b") as counter:
            counter.truncate(8)
            source, library = os.path.join(HERE, "Support/Allocations"), f"{directory}/allocations.so"
            subprocess.run(["cc", "-O2", "-shared", "-fPIC", f"-I{source}/include", f"{source}/allocations.c", "-o", library], check=True)
            variables = {"LD_PRELOAD": library, "ALLOCATIONS_FILE": counter.name}

            def count() -> Figures:
                return {"allocations": int.from_bytes(os.pread(counter.fileno(), 8, 0), sys.byteorder)}

            with database(self.engine) as (url, _), orders.running(program, url, variables=variables) as shop:
                return self.buy(urlsplit(shop.url).netloc, [], count)["allocations"]


def alternate(sides: list[Callable[[], Figures]], rounds: int) -> list[Figures]:
    """Returns the medians of each side."""
    results = [[side() for side in sides] for _ in range(rounds)]
    return [{name: median(rows, name) for name in rows[0]} for rows in zip(*results, strict=True)]


def prototype(now: str, loads: list[Load], rounds: int) -> None:
    print("| on | buyers | prototype /s | shop /s | ratio | CPU µs an order: prototype | shop | KiB written: prototype | shop | allocations"
          " | commits | round trips |")
    print("| --- " * 12 + "|")
    for load in loads:
        peer, ours = alternate([load.on_prototype, functools.partial(load.on_shop, now)], rounds)
        rates = f"{peer['rate']:,.0f} | {ours['rate']:,.0f} | {ours['rate'] / peer['rate']:.2f}"
        costs = " | ".join(f"{side[name]:,.0f}" for name in ("cpu", "kib") for side in (peer, ours))
        counts = f"{load.allocations(now):,.0f} | {ours['commits']:.2f} | {ours['round_trips']:.1f}"
        print(f"| {load.engine} | {load.buyers} | {rates} | {costs} | {counts} |", flush=True)


def alone(now: str, before: str, loads: list[Load], rounds: int) -> None:
    print("\n| a lone buyer on | p50 ms: before | now | p99 ms: before | now |\n" + "| --- " * 5 + "|")
    for load in loads:
        sides = alternate([functools.partial(load.on_shop, program) for program in (before, now)], rounds)
        print(f"| {load.engine} | " + " | ".join(f"{side[name]:.1f}" for name in ("p50", "p99") for side in sides) + " |", flush=True)


def main() -> None:
    engines = ["sqlite", "postgresql"]
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", choices=["prototype", "alone"])
    parser.add_argument("--on", nargs="+", choices=engines, default=engines)
    parser.add_argument("--buyers", nargs="+", type=int, default=[64, 512])
    parser.add_argument("--seconds", type=float, default=6)
    parser.add_argument("--warm-up", type=float, default=1.5, help="seconds before each measurement")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--now", help="a shop that is built already")
    parser.add_argument("--before", default="bd0e8345", help="a commit, or a shop that is built already")
    arguments = parser.parse_args()
    now, goorders = arguments.now or orders.build_now(), build_go("Programs/orders/goorders")

    def loads(buyers: list[int]) -> list[Load]:
        return [Load(goorders, engine, count, arguments.seconds, arguments.warm_up) for engine in arguments.on for count in buyers]

    if arguments.only != "alone":
        prototype(now, loads(arguments.buyers), arguments.rounds)
    if arguments.only != "prototype":
        before = arguments.before if os.path.isfile(arguments.before) else orders.build_commit(arguments.before)
        alone(now, before, loads([1]), arguments.rounds)


if __name__ == "__main__":
    main()
