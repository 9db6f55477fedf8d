#!/usr/bin/env python3
"""Measures how the shop scales with partitions. Prints Markdown tables, and ends with status 1 if a target is missed.

capped     1, 2 and 4 partitions under equal CPU caps, and one partition with all the buyers
slow-disk  the same with commits of 5 ms
uncapped   one process against two, which share the machine
reshard    from two partitions to four and back to three, under load

Each figure is the median of the rounds. RESULTS.md describes the method.
"""

import argparse
import contextlib
import functools
import math
import os
import signal
import statistics
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

sys.path.append(os.path.join(os.path.dirname(__file__), "../.."))
import Programs.orders.run as orders
import cpucaps
from Programs.orders.orderspeers import MAILS_PER_ORDER, Figures, alternate
from Data.sql.run import postmaster
from scaledshop import ScaledShop, scaled_shop
from Support.programs import tree_cpu_seconds

BUYERS = 64
CAP_CORES = 0.25
# Under a cap, opening connections and preparing statements takes longer than the usual ramp.
CAPPED_RAMP_SECONDS = 5
# In units of --seconds. Under a cap an order takes over a second, and orders end in bursts.
CAPPED_LENGTH = 3
# Orders per second that leave part of the two cores idle.
STEADY_RATE = 40
SERVICES = "user,auth,cart,inventory,payment,order"
FRONT = "gateway,dashboard"
SLOW_DISK = "-c commit_delay=5000 -c commit_siblings=0"


@dataclass(frozen=True)
class Side:
    name: str
    partitions: int
    buyers: int


ONE = Side("1", 1, BUYERS)
# The sides of a group run together with ONE. All of them together would need more than two cores.
GROUPS = [[Side("4", 4, 4 * BUYERS)], [Side("2", 2, 2 * BUYERS), Side("1 (control)", 1, 4 * BUYERS)]]


@dataclass(frozen=True)
class Target:
    name: str
    measured: str
    holds: bool


def print_table(title: str, columns: list[str], rows: list[list[str]]) -> None:
    print(f"\n## {title}\n")
    for row in [columns, ["---"] * len(columns), *rows]:
        print(f"| {' | '.join(row)} |", flush=True)


def failures(totals: dict[str, int]) -> int:
    """Counts the requests that had to be repeated, and the orders that were not confirmed."""
    return sum(totals[name] for name in ("refused", "unanswered", "rejected", "cancelled"))


def start_partitions(shop: ScaledShop, count: int) -> int:
    """Starts a process for each server, and creates so many partitions. Returns the process ID of the gateway."""
    for _ in shop.servers:
        shop.start(f"{SERVICES},mail")
    gateway = shop.start(FRONT)
    shop.add_partitions(shop.servers[1:count])
    shop.prepare(count)
    return gateway


def calls(shop: ScaledShop) -> Figures:
    series = shop.metric("apus_partition_calls_total")
    return {"all": sum(value for _, value in series), "remote": sum(value for labels, value in series if 'scope="remote"' in labels)}


def cores_used(groups: dict[str, list[int]], seconds: float) -> Figures:
    """Returns the average number of cores that each group of processes uses from now on."""
    first = {name: sum(map(tree_cpu_seconds, pids)) for name, pids in groups.items()}
    time.sleep(seconds)
    return {name: (sum(map(tree_cpu_seconds, pids)) - first[name]) / seconds for name, pids in groups.items()}


@dataclass(frozen=True)
class Benchmark:
    programs: Path
    seconds: int
    rounds: int
    uses_signals: bool

    def run_beside_one(self, sides: list[Side], options: str) -> list[Figures]:
        """Loads the sides and a shop of one partition at the same time, so that a change of the machine's speed affects all alike."""
        sides = [ONE, *sides]
        with contextlib.ExitStack() as stack:
            shops = [stack.enter_context(scaled_shop(self.programs, side.partitions, options)) for side in sides]
            gateways = [start_partitions(shop, side.partitions) for shop, side in zip(shops, sides, strict=True)]
            with ThreadPoolExecutor(len(sides)) as pool:
                rows = list(pool.map(self.run_capped, shops, gateways, sides))
        return [row | {"ratio": row["rate"] / rows[0]["rate"], "change": row["cpu"] / rows[0]["cpu"] - 1} for row in rows]

    def run_capped(self, shop: ScaledShop, gateway: int, side: Side) -> Figures:
        seconds = CAPPED_LENGTH * self.seconds
        cap = cpucaps.by_signals if self.uses_signals else cpucaps.by_cgroup
        with contextlib.ExitStack() as caps:
            owners = shop.owners()
            processes = [shop.processes[owners[number]].pid for number in sorted(owners)]
            servers = [postmaster(url) for url in shop.servers]
            before = calls(shop)
            with orders.load(shop.program, shop, "--no-browsing", "--buyers", side.buyers, "--ramp", CAPPED_RAMP_SECONDS,
                             "--seconds", seconds) as generator:
                start = time.time()
                for process, server in zip(processes, servers, strict=True):
                    caps.enter_context(cap([process, server], CAP_CORES))
                time.sleep(max(0, start + CAPPED_RAMP_SECONDS - time.time()))
                cores = cores_used({"shop": processes, "postgres": servers, "gateway": [gateway], "generator": [generator.pid],
                                    "control plane": [shop.control_plane]}, seconds)
            end = time.time()
            totals = generator.report["totals"]
            last_mail = max(end, shop.wait_for_mails(MAILS_PER_ORDER * totals["accepted"]))
            after = calls(shop)
            caps.close()
            if shop.owners() != owners:
                sys.exit("a partition changed its owner during the run, so the caps were wrong")
            rate = generator.report["measured"].get("confirmed", {}).get("per_second", 0) * (end - start) / (last_mail - start)
            if not rate or after["all"] == before["all"]:
                sys.exit(f"no order was confirmed, or no call was counted: {totals}")
            spread = [shop.buyers(number) for number in owners]
        capped = cores["shop"] + cores["postgres"]
        return {name: 1e6 * used / rate for name, used in cores.items()} | {
            "rate": rate, "cpu": 1e6 * capped / rate, "cores": capped / side.partitions, "fewest": min(spread), "most": max(spread),
            "remote": (after["remote"] - before["remote"]) / (after["all"] - before["all"]), "failed": failures(totals), "lag": last_mail - end,
        }

    def capped(self, title: str, options: str = "") -> list[Target]:
        rows: list[tuple[str, Figures]] = []
        for group in GROUPS:
            rounds = [self.run_beside_one(group, options) for _ in range(self.rounds)]
            for side, runs in zip([ONE, *group], zip(*rounds, strict=True), strict=True):
                rows.append((side.name, {name: statistics.median(run[name] for run in runs) for name in runs[0]}))
        print_table(
            f"{title}: {CAP_CORES} core for each partition, by {'signals' if self.uses_signals else 'cgroups'}",
            ["partitions", "buyers of each", "orders /s", "ratio", "cores of each", "remote calls", "mail lag, s", "failed"],
            [[name, f"{row['fewest']:.0f} to {row['most']:.0f}", f"{row['rate']:,.0f}", f"{row['ratio']:.2f}",
              f"{row['cores']:.3f}", f"{row['remote']:.2%}", f"{row['lag']:.1f}", f"{row['failed']:.0f}"] for name, row in rows])
        parts = ["shop", "postgres", "gateway", "generator", "control plane"]
        print_table(f"{title}: CPU µs per order", ["partitions", "under the caps", *parts],
                    [[name, *(f"{row[part]:,.0f}" for part in ["cpu", *parts])] for name, row in rows])
        ratio = dict(rows)["4"]["ratio"]
        change = max((row["change"] for name, row in rows if name in ("2", "4")), key=abs)
        remote = max(row["remote"] for _, row in rows)
        return [Target(f"{title}: four partitions reach 3.4 times the rate of one", f"{ratio:.2f}", ratio >= 3.4),
                Target(f"{title}: CPU per order stays within 15%", f"{change:+.1%}", abs(change) <= 0.15),
                Target(f"{title}: under 1% of calls cross partitions", f"{remote:.2%}", remote < 0.01)]

    def run_uncapped(self, partitions: int, buyers: int) -> Figures:
        """With 0 for `partitions`, the one partition is in a process without a control plane."""
        with scaled_shop(self.programs, 1) as shop:
            shop.start(f"{SERVICES},mail,{FRONT}", has_control_plane=partitions > 0)
            if partitions == 2:
                shop.start(SERVICES)
                shop.command("reshard", "--to", "2")
            shop.prepare(partitions)
            with orders.load(shop.program, shop, "--buyers", buyers, "--seconds", self.seconds) as generator:
                pass
        return {"rate": generator.report["measured"]["confirmed"]["per_second"]}

    def uncapped(self) -> list[Target]:
        rows = []
        targets = []
        for buyers in (BUYERS, orders.CAPACITY_BUYERS):
            results = alternate([functools.partial(self.run_uncapped, count, buyers) for count in range(3)], self.rounds)
            plain, one, two = (row["rate"] for row in results)
            rows.append([str(buyers), f"{plain:,.0f}", f"{one:,.0f}", f"{two:,.0f}", f"{two / plain:.2f}", f"{two / one:.2f}"])
            targets.append(Target(f"Uncapped, {buyers} buyers: two processes reach 0.85 of one", f"{two / plain:.2f}", two / plain >= 0.85))
        print_table("Uncapped: orders /s", ["buyers", "alone", "with a control plane", "two processes and partitions",
                                            "ratio to the first", "to the second"], rows)
        return targets

    def run_reshard(self, pace: list[str]) -> Figures:
        figures = {}
        waits = []
        with scaled_shop(self.programs, 4) as shop:
            start_partitions(shop, 2)
            steps: dict[str, Callable[[], None]] = {"grow": lambda: shop.add_partitions(shop.servers[2:]),
                                                    "shrink": lambda: shop.command("reshard", "--remove", "4")}
            seconds = 4 * self.seconds
            with orders.load(shop.program, shop, "--buyers", BUYERS, "--seconds", seconds, "--dashboard", shop.dashboard,
                             *pace) as generator:
                time.sleep(orders.RAMP_SECONDS)
                end = time.monotonic() + seconds
                for name, step in steps.items():
                    start = time.monotonic()
                    step()
                    figures[name] = time.monotonic() - start
                    # The gauge is updated every 250 ms.
                    time.sleep(0.5)
                    waits += [value for _, value in shop.metric("apus_partition_switch_wait_seconds")]
                figures["spare"] = end - time.monotonic()
            totals = generator.report["totals"]
            shop.wait_for_mails(MAILS_PER_ORDER * totals["accepted"])
        confirmed = generator.report["measured"]["confirmed"]
        return figures | {"rate": confirmed["per_second"], "median": confirmed["p50_ms"], "slowest": confirmed["max_ms"],
                          "requests": totals["requests"], "failed": failures(totals), "wait": 1000 * max(waits, default=math.nan)}

    def reshard(self) -> list[Target]:
        loads = {"steady": ["--rate", str(STEADY_RATE)], "saturated": []}
        results = alternate([functools.partial(self.run_reshard, pace) for pace in loads.values()], self.rounds)
        rows = dict(zip(loads, results, strict=True))
        print_table("Resharding", ["load", "2 to 4, s", "4 to 3, s", "orders /s", "requests", "failed", "median order, ms",
                                   "slowest order, ms", "longest switch wait, ms"],
                    [[load, *(f"{row[name]:.1f}" for name in ("grow", "shrink")),
                      *(f"{row[name]:,.0f}" for name in ("rate", "requests", "failed", "median", "slowest", "wait"))]
                     for load, row in rows.items()])
        spare = min(row["spare"] for row in results)
        return [Target("Resharding: it ends before the load (otherwise raise --seconds)", f"{spare:.0f} s before", spare > 0),
                *(Target(f"Resharding, {load}: a moving key waits under 100 ms", f"{row['wait']:.0f} ms", row["wait"] < 100)
                  for load, row in rows.items())]


def main() -> int:
    scenarios: dict[str, Callable[[Benchmark], list[Target]]] = {
        "capped": lambda benchmark: benchmark.capped("Capped"),
        "slow-disk": lambda benchmark: benchmark.capped("Commits of 5 ms", SLOW_DISK),
        "uncapped": Benchmark.uncapped,
        "reshard": Benchmark.reshard,
    }
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", nargs="+", choices=scenarios, default=list(scenarios))
    parser.add_argument("--seconds", type=int, default=12, help="the length of a measurement; a capped one is 3 times that, a resharding 4 times")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--programs", type=Path, metavar="DIR", help="a directory with shop and apus, which are otherwise built")
    parser.add_argument("--signals", action="store_true", help="cap by SIGSTOP and SIGCONT even if cgroups are available")
    arguments = parser.parse_args()
    if min(arguments.seconds, arguments.rounds) < 1:
        parser.error("--seconds and --rounds must be at least 1")
    programs = arguments.programs
    for name in ("shop", "apus"):
        if not arguments.programs:
            programs = Path(orders.build_now(name)).parent
        elif not os.access(programs / name, os.X_OK):
            parser.error(f"--programs: there is no {name} in {programs}")
    # The servers and the cgroups must also be removed after SIGTERM.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    benchmark = Benchmark(programs.resolve(), arguments.seconds, arguments.rounds, arguments.signals or not cpucaps.has_cgroups(CAP_CORES))
    targets = [target for name in arguments.only for target in scenarios[name](benchmark)]
    print_table("Targets", ["target", "measured", "result"], [[each.name, each.measured, "holds" if each.holds else "MISSED"] for each in targets])
    return 0 if all(target.holds for target in targets) else 1


if __name__ == "__main__":
    sys.exit(main())
