#!/usr/bin/env python3
"""Measures the everyday features of an application beside its peers on one PostgreSQL server, and prints Markdown.

The exit status is 1 if a row fails, or is below its ratio in --least. README.md has the rows and the peers.
"""

import argparse
import contextlib
import os
import random
import resource
import signal
import statistics
import sys

sys.path.append(os.path.join(os.path.dirname(__file__), "../.."))
from Programs.features.measuring import DBOS_PACKAGES, Bench, Measurement
from Programs.features.rows import ROWS
from Support.latency import add_latency_option
from Support.programs import build_swift


def print_cells(*cells: object) -> None:
    print("| " + " | ".join(map(str, cells)) + " |", flush=True)


def print_head(*cells: str) -> None:
    print()
    print_cells(*cells)
    print_cells(*["---"] * len(cells))


def figure(value: float) -> str:
    return f"{value:,.0f}" if value >= 100 else f"{value:.3g}"


def figures(rounds: list[Measurement]) -> list[str]:
    """Returns the cells of a side. The latencies are those of all rounds, and the other figures are medians."""
    micros = sorted(value for each in rounds for value in each.micros)
    values: list[float] = [
        statistics.median(each.operations / each.seconds for each in rounds),
        micros[len(micros) // 2] / 1000,
        micros[len(micros) * 99 // 100] / 1000,
        statistics.median(each.application_cpu * 1e6 / each.operations for each in rounds),
        statistics.median(each.database_cpu * 1e6 / each.operations for each in rounds),
        statistics.median(each.statements / each.operations for each in rounds),
        statistics.median(each.resident_mib for each in rounds),
    ]
    return list(map(figure, values))


def compare(bench: Bench, name: str, round_count: int) -> float:
    """Measures and prints a row, and returns its ratio, which is above 1 if Apus is better."""
    row = ROWS[name]
    results: dict[str, list[Measurement]] = {"apus": [], row.peer: []}
    for number in range(round_count):
        for side in reversed(results) if number % 2 else results:
            results[side].append(bench.measure(side, name))

    def score(used: Measurement) -> float:
        return 1 / statistics.median(used.micros) if row.compares_latency else used.operations / used.seconds

    ratios = [score(own) / score(peer) for own, peer in zip(*results.values(), strict=True)]
    ratio = statistics.median(ratios)
    summary = f"**{ratio:.2g}** ({min(ratios):.2g} to {max(ratios):.2g})" + (" by p50" if row.compares_latency else "")
    print_cells(name, "apus", *figures(results["apus"]), summary)
    print_cells("", row.peer, *figures(results[row.peer]), "")
    return ratio


def compare_idle(bench: Bench) -> float:
    """Measures and prints the table of idle processes, and returns the peer's CPU time divided by that of Apus."""
    results = {side: bench.measure(side, "idle") for side in ("apus", ROWS["idle"].peer)}
    print_head("idle", "application CPU ms/s", "PostgreSQL CPU ms/s", "statements/s", "resident MiB", "connections")
    for side, used in results.items():
        amounts = (used.application_cpu * 1000, used.database_cpu * 1000, used.statements)
        rates = [figure(amount / used.seconds) for amount in amounts]
        print_cells(side, *rates, figure(used.resident_mib), used.connections)
    own, peer = (used.application_cpu + used.database_cpu for used in results.values())
    return peer / own


def assignment(text: str) -> tuple[str, str]:
    name, value = text.split("=", 1)
    return name, value


def ratios_by_row(text: str) -> dict[str, float]:
    return {row: float(ratio) for row, ratio in map(assignment, text.split(","))}


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("application", nargs="?", type=os.path.abspath,
                        help="a release build of feature-benchmark, which is otherwise built")
    parser.add_argument("--rows", default=",".join(name for name, row in ROWS.items() if row.is_default),
                        help=f"all, or some of these, separated by commas: {', '.join(ROWS)}")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=2, help="the length of each side's load in each round")
    parser.add_argument("--seed", type=int, default=random.randrange(2**32),
                        help="determines the generated inputs, and differs in each run by default")
    add_latency_option(parser)
    parser.add_argument("--pool", type=int, default=16, help="the connections of the Go peer")
    parser.add_argument("--set", type=assignment, action="append", default=[], metavar="NAME=VALUE",
                        help="a variable for the application")
    parser.add_argument("--statements", action="store_true", help="also print the most frequent SQL statements")
    parser.add_argument("--least", type=ratios_by_row, default={}, metavar="ROW=RATIO,…",
                        help="run these rows, and exit with 1 if one is below its ratio")
    arguments = parser.parse_args()
    arguments.rows = list(arguments.least) or (list(ROWS) if arguments.rows == "all" else arguments.rows.split(","))
    if unknown := set(arguments.rows) - set(ROWS):
        parser.error(f"unknown rows: {', '.join(sorted(unknown))}")
    if min(arguments.rounds, arguments.seconds, arguments.pool) <= 0:
        parser.error("--rounds, --seconds and --pool must be positive")
    if arguments.application and not os.path.isfile(arguments.application):
        parser.error(f"there is no program {arguments.application}")
    if any(ROWS[name].peer == "dbos" for name in arguments.rows) and not os.path.isdir(DBOS_PACKAGES):
        parser.error("the workflows are compared with DBOS, which 'scripts/prepare bench' installs")
    return arguments


def main() -> int:
    arguments = parse_arguments()
    arguments.application = arguments.application or build_swift("feature-benchmark")
    _, max_files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (max_files, max_files))
    # The default action would leave the servers running.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    ratios: dict[str, float] = {}
    with contextlib.ExitStack() as stack:
        bench = Bench(arguments, stack)
        version = bench.admin.run("SHOW server_version")[0].split()[0]
        print(f"{os.cpu_count()} cores with a load of {os.getloadavg()[0]:.1f}; PostgreSQL {version}; seed {arguments.seed}.")
        print(f"A round trip takes {bench.probe_ms('SELECT 1')} ms,",
              f"and a commit {bench.probe_ms('INSERT INTO probe VALUES (1)')} ms.")
        print_head("row", "side", "per s", "p50 ms", "p99 ms", "application µs", "PostgreSQL µs", "statements", "MiB",
                   "ratio")
        # The row `idle` comes last, because it has a table of its own.
        for name in sorted(arguments.rows, key=lambda name: name == "idle"):
            try:
                ratios[name] = compare_idle(bench) if name == "idle" else compare(bench, name, arguments.rounds)
            except RuntimeError as error:
                print_cells(name, "FAILED")
                print(f"{name} failed on {error}", file=sys.stderr)
    outcomes = [f"{name} {ratios[name]:.2g}" if name in ratios else f"{name} FAILED" for name in arguments.rows]
    print(f"\nApus ÷ peer: {', '.join(outcomes)}")
    return int(any(name not in ratios or ratios[name] < arguments.least.get(name, 0) for name in arguments.rows))


if __name__ == "__main__":
    sys.exit(main())
