#!/usr/bin/env python3
"""Measures the order rate of three sites and of a single shop, in alternation, and prints a Markdown table. Needs root.

Both sides get three `shop bench`. Each runs in the network namespace of its shop, which is the home of its buyers, so only the
traffic between sites passes the relay. Every run has new data on disk, and ends with the audit. Each figure is the median of the rounds."""

import argparse
import contextlib
import os
import sqlite3
import statistics
import sys
import tempfile
import time
import types
from dataclasses import dataclass
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[3] / "Benchmarks"))
from Programs.orders.run import RAMP_SECONDS, load
from network import Network, isolate
from sites import CHEAP_HASHES, Site, audit, run, write_map
from support import NAMES, PATIENCE_SECONDS, PORT, Failure, check, eventually, now, request, side_by_side
from Support.programs import cpu_seconds, median

PRODUCT = "sky-notebook"
STOCK = 1_000_000
SIDES = {"a single shop": NAMES[:1], "three sites": NAMES}


class Shop(Site):
    """One `shop run` with its built-in control plane, so that the two sides differ only in `--site`."""

    def __init__(self, name: str, directory: Path, network: Network, is_site: bool) -> None:
        self.is_site = is_site
        super().__init__(name, directory, network, nodes=1, members=0, library="")

    def plan(self, flags: list) -> dict[str, list]:
        return {self.shops[0]: ["shop", "run", *(flags if self.is_site else []), "--host", self.hosts[0], "--port", PORT, "--data", self.data]}

    def prepare(self) -> None:
        if self.is_site:
            eventually(lambda: self.conditions(self.hosts[0]) == dict.fromkeys(NAMES, "up"), f"all sites are up at {self.name}")
        for key, value in CHEAP_HASHES.items():
            self.change_setting(key, value)
        run("shop", "products", "stock", PRODUCT, "--add", STOCK, "--data", self.data)

    def available(self) -> int:
        return request(self.hosts[0], "GET", f"/products/{PRODUCT}").body.get("available", 0)

    def count(self, rows: str) -> int:
        with contextlib.closing(sqlite3.connect(self.data / "order.db")) as database:
            return database.execute(f"SELECT COUNT(*) FROM {rows}").fetchone()[0]

    def cpu_seconds(self) -> float:
        return cpu_seconds(self.processes[self.shops[0]].pid)

    def stop(self) -> None:
        process = self.processes.pop(self.shops[0])
        process.terminate()
        check(process.wait(PATIENCE_SECONDS) == 0, f"{self.name} stopped with {process.returncode}")


@dataclass(frozen=True)
class Purchase:
    """The result of one `shop bench`."""

    # At the start and at the end of its measurement: the seconds since 1970, and the CPU seconds of all shops.
    start: tuple[float, float]
    end: tuple[float, float]
    confirmed: int
    p50: float
    p99: float


def buy(shop: Shop, shops: list[Shop], buyers: int, seconds: float) -> Purchase:
    def sample(delay: float) -> tuple[float, float]:
        time.sleep(delay)
        return time.time(), sum(map(Shop.cpu_seconds, shops))

    gateway = types.SimpleNamespace(url=f"http://{shop.hosts[0]}:{PORT}")
    with shop.network.inside(shop.name), load("shop", gateway, "--buyers", buyers, "--seconds", seconds, "--no-browsing") as process:
        start, end = sample(RAMP_SECONDS), sample(seconds)
    totals, confirmed = process.report["totals"], process.report["measured"]["confirmed"]
    check(totals["confirmed"] == totals["accepted"] and not totals["rejected"], f"orders failed at {shop.name}: {totals}")
    return Purchase(start, end, totals["confirmed"], confirmed["p50_ms"], confirmed["p99_ms"])


def measure(names: list[str], directory: Path, network: Network, buyers: int, seconds: float) -> dict[str, float]:
    are_sites = len(names) > 1
    shops = [Shop(name, directory, network, are_sites) for name in names]
    write_map(directory / "sites.yaml", shops)
    for shop in shops:
        shop.start()
    side_by_side(Shop.prepare, shops)
    eventually(lambda: all(shop.available() >= STOCK * len(shops) for shop in shops), "every shop shows all stock")

    purchases = side_by_side(lambda index: buy(shops[index % len(shops)], shops, buyers, seconds), range(len(NAMES)))
    ended, total = now(), sum(purchase.confirmed for purchase in purchases)
    if are_sites:
        eventually(lambda: all(shop.count("order_copies WHERE stage > 0") == total for shop in shops), "every site has every order")
    backlog = now() - ended
    side_by_side(Shop.stop, shops)

    confirmed = "orders WHERE status = 'confirmed'"
    check(sum(shop.count(confirmed) for shop in shops) == total, f"the shops do not have the {total} orders that the buyers saw confirmed")
    if are_sites:
        audit([shop.data for shop in shops])
    else:
        run("shop", "audit", "--data", shops[0].data)
    # The generators start a moment apart, and the sum of their own rates would count the time in which some had less competition.
    start, cpu_at_start = max(purchase.start for purchase in purchases)
    end, cpu_at_end = min(purchase.end for purchase in purchases)
    check(end - start >= seconds / 2, "the generators overlapped for less than half of the time; raise --seconds")
    count = sum(shop.count(f"{confirmed} AND ended_at BETWEEN {start * 1000} AND {end * 1000}") for shop in shops)
    check(count, "no order was confirmed during the measurement; raise --seconds")
    return {"rate": count / (end - start), "p50": statistics.median(purchase.p50 for purchase in purchases),
            "p99": max(purchase.p99 for purchase in purchases), "cpu": 1e6 * (cpu_at_end - cpu_at_start) / count, "backlog": backlog}


def compare(network: Network, rounds: int, buyers: int, seconds: float) -> None:
    results: dict[str, list[dict[str, float]]] = {side: [] for side in SIDES}
    for number in range(rounds):
        for side in sorted(SIDES, reverse=number % 2 == 1):
            with tempfile.TemporaryDirectory() as directory:
                try:
                    results[side].append(measure(SIDES[side], Path(directory), network, buyers, seconds))
                except Failure:
                    for log in sorted(Path(directory).glob("logs/*")):
                        print(f"--- {log.name}", *log.read_text(errors="replace").splitlines()[-6:], sep="\n")
                    raise
            print(f"round {number + 1}, {side}: {results[side][-1]['rate']:,.0f} orders a second; the audit passed", file=sys.stderr)
    print("| | orders /s (least to most) | p50 ms | p99 ms | shops' CPU µs per order | s until all sites have the last order |")
    print("| --- | ---: | ---: | ---: | ---: | ---: |")
    for side, rows in results.items():
        rates = [row["rate"] for row in rows]
        backlog = f"{median(rows, 'backlog'):.1f}" if len(SIDES[side]) > 1 else ""
        print(f"| {side} | {median(rows, 'rate'):,.0f} ({min(rates):,.0f} to {max(rates):,.0f}) | {median(rows, 'p50'):,.0f} | "
              f"{median(rows, 'p99'):,.0f} | {median(rows, 'cpu'):,.0f} | {backlog} |")
    ratios = [sites["rate"] / single["rate"] for single, sites in zip(*results.values(), strict=True)]
    print(f"\nThree sites reach {statistics.median(ratios):.2f} of a single shop's rate ({min(ratios):.2f} to {max(ratios):.2f}).")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--bin", type=Path, required=True, metavar="DIRECTORY", help="with apus and shop")
    parser.add_argument("--rounds", type=int, default=5, help="(5)")
    parser.add_argument("--seconds", type=float, default=12, help="the measured time of each run (12)")
    parser.add_argument("--buyers", type=int, default=64, help="for each of the three generators (64)")
    arguments = parser.parse_args()
    for program in ("apus", "shop"):
        if not os.access(arguments.bin / program, os.X_OK):
            parser.error(f"--bin: there is no {program} in {arguments.bin}")
    if min(arguments.rounds, arguments.seconds, arguments.buyers) <= 0:
        parser.error("--rounds, --seconds and --buyers must be positive")
    path = f"{arguments.bin.resolve()}:{os.environ['PATH']}"
    # Neither a proxy nor the caller's settings may reach the programs.
    os.environ.clear()
    os.environ["PATH"] = path
    isolate()
    try:
        compare(Network(seed=0), arguments.rounds, arguments.buyers, arguments.seconds)
    except Failure as error:
        sys.exit(f"FAILED: {error}")


if __name__ == "__main__":
    main()
