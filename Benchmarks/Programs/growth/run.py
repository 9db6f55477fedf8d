#!/usr/bin/env python3
"""Checks that the shop's memory, start time and audit stay flat as its orders grow, with retention on. Prints a Markdown table.

usage: Benchmarks/Programs/growth/run.py PACKAGE [--small ORDERS] [--large ORDERS] [--buyers N] [--starts N] [--retention DURATION]

PACKAGE is the directory of an unpacked package, with bin/shop. Each size gets a new shop, in which a fixed set of buyers orders as fast
as it can. A figure is flat if it grows by at most a quarter, or by no more than its noise. The audit's time and the files count for
each order, because orders are kept. Exits with 1 if a figure is not flat, or an audit fails.
"""

import argparse
import collections
import contextlib
import math
import os
import re
import sqlite3
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

sys.path.append(os.path.join(os.path.dirname(__file__), "../.."))
from Programs.orders.run import accepted, change
from Programs.scale.scaledshop import ENVIRONMENT, wait_for
from Support.programs import free_port, resident_kib

MAX_GROWTH: float = 1.25
# The time after a start in which the shop checks its large files and audits its stock.
SETTLE_SECONDS: int = 3


class Figure(NamedTuple):
    value: float
    # The growth that still counts as flat; infinite for a figure that is only shown.
    noise: float


class Shop(NamedTuple):
    pid: int
    data: str
    url: str
    dashboard: str
    start_seconds: float


@contextlib.contextmanager
def running(program: Path, data: str, retention: str) -> Iterator[Shop]:
    port: int = free_port()
    start: float = time.monotonic()
    with subprocess.Popen([program, "run", "--data", data, "--port", str(port), "--log-level", "warning"], stdout=subprocess.PIPE,
                          text=True, env={**ENVIRONMENT, "SHOP_RETENTION": retention}) as process:
        assert process.stdout
        try:
            opening: str = ""
            while "The shop is open" not in opening:
                opening += process.stdout.readline() or sys.exit("the shop did not start")
            dashboard: str = re.findall(r"dashboard-1 +(\S+)", opening)[0]
            yield Shop(process.pid, data, f"http://127.0.0.1:{port}", dashboard, time.monotonic() - start)
        finally:
            process.terminate()
            process.communicate()


def count(shop: Shop, database: str, rows: str) -> int:
    with contextlib.closing(sqlite3.connect(os.path.join(shop.data, database))) as connection:
        return connection.execute(f"SELECT COUNT(*) FROM {rows}").fetchone()[0]


def fill(program: Path, shop: Shop, size: int, buyers: int) -> dict[str, Figure]:
    """Places at least `size` orders, and returns the medians of the last third of that time."""
    change(shop, "user/scrypt_log2_n", 10)
    change(shop, "user/scrypt_p", 1)
    memory: list[float] = []
    records: list[int] = []
    with subprocess.Popen([program, "bench", "--url", shop.url, "--dashboard", shop.dashboard, "--buyers", str(buyers),
                           "--seconds", "86400"], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, env=ENVIRONMENT) as bench:
        try:
            while (placed := accepted(shop)) < size:
                wait_for("another order", lambda: bench.poll() is not None or accepted(shop) > placed)
                if bench.poll() is not None:
                    sys.exit(f"shop bench has ended early, with status {bench.returncode}")
                time.sleep(1)
                memory.append(resident_kib(shop.pid) / 1024)
                records.append(count(shop, "inventory.db", "reservations"))
        finally:
            bench.terminate()
    wait_for("the end of all orders", lambda: count(shop, "order.db", "orders WHERE status = 'pending'") == 0)
    first: int = len(memory) * 2 // 3
    return {
        "memory under load, MiB": Figure(statistics.median(memory[first:]), 8),
        "reservations under load": Figure(statistics.median(records[first:]), 10_000),
    }


def audit(program: Path, data: str, orders: int) -> dict[str, Figure]:
    start: float = time.monotonic()
    with subprocess.Popen([program, "audit", "--data", data], stdout=subprocess.PIPE, text=True, env=ENVIRONMENT) as process:
        assert process.stdout
        report: str = process.stdout.read()
        _, status, usage = os.wait4(process.pid, 0)
    seconds: float = time.monotonic() - start
    if status:
        sys.exit(f"the audit failed:\n{report[-2000:]}")
    return {
        "audit: peak memory, MiB": Figure(usage.ru_maxrss / 1024, 8),
        "audit: seconds": Figure(seconds, math.inf),
        "audit: µs for each order": Figure(1e6 * seconds / orders, 10),
    }


def disk(data: str, orders: int) -> dict[str, Figure]:
    """Returns the allocated bytes for each order, by database or top directory."""
    sizes: collections.Counter[str] = collections.Counter()
    for path in Path(data).rglob("*"):
        top: str = re.sub(r"\.db\W.*", ".db", path.relative_to(data).parts[0])
        name: str = top if top.endswith(".db") or Path(data, top).is_dir() else "other files"
        sizes[name] += path.lstat().st_blocks * 512
    rows: list[tuple[str, int]] = [*sorted(sizes.items()), ("total", sum(sizes.values()))]
    return {f"bytes for each order: {name}": Figure(size / orders, 16) for name, size in rows}


def measure(program: Path, size: int, arguments: argparse.Namespace) -> dict[str, Figure]:
    with tempfile.TemporaryDirectory() as data:
        with running(program, data, arguments.retention) as shop:
            figures: dict[str, Figure] = fill(program, shop, size, arguments.buyers)
            orders: int = accepted(shop)
        starts: list[float] = []
        memory: list[float] = []
        for _ in range(arguments.starts):
            with running(program, data, arguments.retention) as shop:
                time.sleep(SETTLE_SECONDS)
                starts.append(1000 * shop.start_seconds)
                memory.append(resident_kib(shop.pid) / 1024)
        figures["memory after a restart, MiB"] = Figure(statistics.median(memory), 8)
        figures["start time, ms"] = Figure(statistics.median(starts), 100)
        return {"orders": Figure(orders, math.inf), **figures, **audit(program, data, orders), **disk(data, orders)}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("package", type=Path)
    parser.add_argument("--small", type=int, default=50_000)
    parser.add_argument("--large", type=int, default=500_000)
    parser.add_argument("--buyers", type=int, default=64)
    parser.add_argument("--starts", type=int, default=5)
    parser.add_argument("--retention", default="2s")
    arguments: argparse.Namespace = parser.parse_args()
    program: Path = arguments.package / "bin/shop"
    if not program.is_file():
        parser.error(f"{program} does not exist")
    if not 0 < arguments.small < arguments.large or arguments.starts < 1:
        parser.error("--small and --starts must be positive, and --large must exceed --small")
    small: dict[str, Figure] = measure(program, arguments.small, arguments)
    large: dict[str, Figure] = measure(program, arguments.large, arguments)
    growing: list[str] = []
    print("| figure | small | large | flat |\n| --- | --- | --- | --- |")
    for name, figure in large.items():
        before: float = small[name].value if name in small else 0
        if figure.value > max(before * MAX_GROWTH, before + figure.noise):
            growing.append(name)
        verdict: str = "" if figure.noise == math.inf else "no" if name in growing else "yes"
        print(f"| {name} | {before:,.1f} | {figure.value:,.1f} | {verdict} |")
    if growing:
        sys.exit("not flat: " + "; ".join(growing))


if __name__ == "__main__":
    main()
