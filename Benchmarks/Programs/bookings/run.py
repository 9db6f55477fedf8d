#!/usr/bin/env python3
"""Measures Examples/Tickets with its default settings beside the Go prototype of an order, and prints a Markdown table.

64, 512   so many buyers, beside the prototype
taken     512 buyers, and a step rejects half of their bookings
overload  4,000 buyers who ignore Retry-After
queue     the same with APUS_MAX_WAITING_REQUESTS=500

The last three are compared with the row 512, which is then measured too. The exit status is 1 if a target is missed.
With --latency, only PostgreSQL is measured, the prototype has the same latency, and the ratios have no targets.
RESULTS.md has the method and the targets.
"""

import argparse
import contextlib
import http.client
import math
import os
import re
import resource
import sqlite3
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator
from dataclasses import dataclass, field

sys.path.append(os.path.join(os.path.dirname(__file__), "../.."))
from Programs.orders.orderspeers import Figures, Load, database
from Programs.orders.run import build_now
from Data.sql.run import quietly
from Support.latency import add_latency_option
from Support.programs import HERE, build_go, free_port, median, resident_kib, serving, tree_cpu_seconds, wait_until

ENGINES: dict[str, str] = {"sqlite": "SQLite", "postgresql": "PostgreSQL"}
PROTOTYPE_WARM_UP_SECONDS = 1.5
REQUEST_TIMEOUT_SECONDS = 15
# For the start of the application, and for its mails after the last booking.
MAX_WAIT_SECONDS = 120
POLL_SECONDS = 0.2
MAX_PROBE_SECONDS = 1
MAX_RESIDENT_MIB = 512


@dataclass(frozen=True)
class Row:
    """A load and its targets."""

    title: str
    buyers: int
    # By engine.
    min_ratio: dict[str, float]
    # The row with whose rate the ratio is formed, or None for the prototype.
    reference: str | None = None
    # The share of the bookings that ask for the same seat.
    taken: float = 0
    # Requests may then fail.
    is_overload: bool = False
    variables: dict[str, str] = field(default_factory=dict)


ROWS: dict[str, Row] = {
    # The queue may cost a light load a tenth of the ratios that were measured without it.
    "64": Row("64", 64, {"sqlite": 0.9 * 1.14, "postgresql": 0.9 * 0.73}),
    "512": Row("512", 512, {"sqlite": 1.0, "postgresql": 0.6}),
    "taken": Row("512, half rejected", 512, dict.fromkeys(ENGINES, 0.7), "512", taken=0.5),
    "overload": Row("4,000", 4000, dict.fromkeys(ENGINES, 0.8), "512", is_overload=True),
    "queue": Row("4,000, queue of 500", 4000, dict.fromkeys(ENGINES, 0.8), "512", is_overload=True, variables={"APUS_MAX_WAITING_REQUESTS": "500"}),
}


def probe(port: int) -> float:
    """Returns the seconds that /readyz takes on a new connection, or infinity unless its status is 200."""
    start = time.monotonic()
    with (contextlib.suppress(OSError, http.client.HTTPException),
          contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=REQUEST_TIMEOUT_SECONDS)) as connection):
        connection.request("GET", "/readyz")
        response = connection.getresponse()
        response.read()
        if response.status == 200:
            return time.monotonic() - start
    return math.inf


@contextlib.contextmanager
def probing(port: int) -> Iterator[list[float]]:
    """Probes in the background. The list has all results once the body has ended."""
    results: list[float] = []
    ended = threading.Event()

    def repeat() -> None:
        while not ended.wait(POLL_SECONDS):
            results.append(probe(port))

    thread = threading.Thread(target=repeat)
    thread.start()
    try:
        yield results
    finally:
        ended.set()
        thread.join()


def count_mails(data: str, url: str | None) -> int:
    if url:
        return int(quietly("psql", "-XAtc", "SELECT COUNT(*) FROM tickets_mailer.mails", url))
    with contextlib.closing(sqlite3.connect(f"file:{data}/mailer.db?mode=ro", uri=True)) as connection:
        return connection.execute("SELECT COUNT(*) FROM mails").fetchone()[0]


def book(port: int, token: str, row: Row, seconds: int) -> dict[str, int]:
    """Returns how many requests succeeded, were rejected by the step, and failed."""
    command = ["wrk", "-t1", f"-c{row.buyers}", f"-d{seconds}", f"--timeout={REQUEST_TIMEOUT_SECONDS}", "-s", f"{HERE}/Programs/bookings/book.lua",
               f"http://127.0.0.1:{port}", "--", token, str(row.taken)]
    output = subprocess.check_output(command, text=True, timeout=seconds + MAX_WAIT_SECONDS)
    return {name: int(count) for name, count in re.findall(r"(\w+)=(\d+)", output)}


def measure(tickets: str, engine: str, row: Row, seconds: int, latency_ms: float) -> Figures:
    """Runs the application once, on new databases."""
    with tempfile.TemporaryDirectory() as data, database(engine, latency_ms) as (url, database_pids):
        port = free_port()
        variables = {"PORT": str(port), "APUS_DATA": data} | ({"DATABASE_URL": url} if url else {}) | row.variables
        with serving([tickets, "run"], port, **variables) as server:
            wait_until(lambda: probe(port) < math.inf, "the application is not ready", MAX_WAIT_SECONDS, POLL_SECONDS)
            token = subprocess.check_output([tickets, "token", "ada"], env=os.environ | variables, text=True).strip()
            pids = [server.pid, *database_pids]
            with probing(port) as probes:
                cpu_before, start = sum(map(tree_cpu_seconds, pids)), time.monotonic()
                counts = book(port, token, row, seconds)
                if server.poll() is not None:
                    sys.exit(f"the application ended with status {server.returncode}")
                wait_until(lambda: count_mails(data, url) >= counts["succeeded"], "some bookings have no mail",
                           MAX_WAIT_SECONDS, POLL_SECONDS)
                cpu, elapsed = sum(map(tree_cpu_seconds, pids)) - cpu_before, time.monotonic() - start
            bookings = counts["succeeded"] + counts["rejected"]
            if not bookings:
                sys.exit(f"no booking was completed, and {counts['failed']:,} requests failed")
            return {"rate": bookings / elapsed, "cpu": 1e6 * cpu / bookings, "failed": counts["failed"],
                    "mib": resident_kib(server.pid, peak=True) / 1024, "probe": max(probes)}


def report(engine: str, name: str, runs: dict[str, list[Figures]], latency_ms: float) -> list[str]:
    """Prints a row of the table, and returns the targets that it misses."""
    row, own = ROWS[name], runs[name]
    rate = median(own, "rate")
    reference = median(runs[row.reference], "rate") if row.reference else median(own, "prototype")
    ratio = rate / reference
    failed, mib, slowest = (max(run[figure] for run in own) for figure in ("failed", "mib", "probe"))
    on = f"{ENGINES[engine]}, {latency_ms:g} ms away" if latency_ms else ENGINES[engine]
    cells = [on, row.title, "" if row.reference else f"{reference:,.0f}", f"{rate:,.0f}", f"{ratio:.2f}", f"{median(own, 'cpu'):,.0f}",
             f"{failed:,}", f"{mib:,.0f}", f"{1000 * slowest:,.0f}" if slowest < math.inf else "failed"]
    print(f"| {' | '.join(cells)} |", flush=True)
    targets = {
        f"a ratio of at least {row.min_ratio[engine]:.2f}": latency_ms > 0 or ratio >= row.min_ratio[engine],
        "no failed request": row.is_overload or failed == 0,
        f"at most {MAX_RESIDENT_MIB} MiB": mib <= MAX_RESIDENT_MIB,
        f"status 200 from /readyz within {MAX_PROBE_SECONDS} s": slowest <= MAX_PROBE_SECONDS,
    }
    return [f"{ENGINES[engine]}, {row.title}: {target}" for target, is_met in targets.items() if not is_met]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--tickets", metavar="PATH", type=os.path.abspath, help="a release build of Examples/Tickets, which is otherwise built")
    parser.add_argument("--on", nargs="+", choices=ENGINES)
    parser.add_argument("--only", nargs="+", choices=ROWS, default=list(ROWS))
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=int, default=6)
    add_latency_option(parser)
    arguments = parser.parse_args()
    engines = arguments.on or (["postgresql"] if arguments.latency else list(ENGINES))
    if arguments.latency and "sqlite" in engines:
        parser.error("--latency applies only to PostgreSQL")
    if min(arguments.rounds, arguments.seconds) < 1:
        parser.error("--rounds and --seconds must be at least 1")
    wanted = {*arguments.only, *(ROWS[name].reference for name in arguments.only)}
    rows = {name: row for name, row in ROWS.items() if name in wanted}

    # wrk needs a file for each buyer, and a few more.
    _, max_files = resource.getrlimit(resource.RLIMIT_NOFILE)
    if max_files < (needed := max(row.buyers for row in rows.values()) + 100):
        sys.exit(f"the hard limit of open files is {max_files}, and must be at least {needed}")
    resource.setrlimit(resource.RLIMIT_NOFILE, (max_files, max_files))
    tickets, goorders = arguments.tickets or build_now("tickets"), build_go("Programs/orders/goorders")
    # Inherited settings would replace the defaults, and could send the bookings to a database that is in use.
    for variable in list(os.environ):
        if variable.startswith(("APUS_", "OTEL_", "DATABASE_URL", "BROKER_URL")):
            del os.environ[variable]

    print("| on | buyers | prototype /s | bookings /s | ratio | CPU µs a booking | failed requests | peak MiB | slowest `/readyz`, ms |")
    print("| --- " * 9 + "|", flush=True)
    missed: list[str] = []
    for engine in engines:
        runs: dict[str, list[Figures]] = {name: [] for name in rows}
        # Each round has all rows, so that a change in the machine's speed affects both sides of each ratio.
        for _ in range(arguments.rounds):
            for name, row in rows.items():
                load = Load(goorders, engine, row.buyers, arguments.seconds, PROTOTYPE_WARM_UP_SECONDS)
                peer = {} if row.reference else {"prototype": load.on_prototype(arguments.latency)["rate"]}
                runs[name].append(peer | measure(tickets, engine, row, arguments.seconds, arguments.latency))
        for name in rows:
            missed += report(engine, name, runs, arguments.latency)
    print("\nMissed targets:" if missed else "\nAll targets are met.", *missed, sep="\n- ")
    return 1 if missed else 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except RuntimeError as error:
        sys.exit(str(error))
