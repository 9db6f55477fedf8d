#!/usr/bin/env python3
"""Measures the shop under `shop bench`: in overload, with its auditor, and while it exports telemetry. Prints Markdown tables.

usage: Benchmarks/Programs/orders/run.py [--seconds N] [--rounds N] [--buyers N] [--now PROGRAM] [--only PART]

Each round starts `shop run` on a new folder, and ends with `shop audit`. CPU is user and system time of the whole shop.
Each figure is the median of the rounds. orderspeers.py compares the shop's rate and latency with those of its peers.
"""

import argparse
import contextlib
import http.server
import json
import os
import re
import secrets
import sqlite3
import statistics
import subprocess
import sys
import tempfile
import threading
import time
import types
import urllib.request

sys.path.append(os.path.join(os.path.dirname(__file__), "../.."))
from Support.programs import HERE, build_swift, cpu_seconds, free_port

RAMP_SECONDS = 2
# The interval of the live auditor.
AUDIT_SECONDS: int = 5
# Enough to fill the batches, so that the shop reaches its highest rate.
CAPACITY_BUYERS = 512
RESTOCK = "UPDATE products SET initial = initial + 100000000, available = available + 100000000"
# As the package links it.
STATIC = ["--static-swift-stdlib", "-debug-info-format", "none"]
METRICS_TOKEN: str = secrets.token_hex(16)
# The secret of the private ports, and the headers of a request to one.
SECRET: str = secrets.token_hex(32)
OPERATOR_HEADERS: dict[str, str] = {"Content-Type": "application/json", "Apus-Secret": SECRET}


def read_metrics(url: str) -> str:
    """Returns the metrics of a process that has METRICS_TOKEN."""
    request = urllib.request.Request(f"{url}/metrics", headers={"Authorization": f"Bearer {METRICS_TOKEN}"})
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=60) as response:
        return response.read().decode()


def build_commit(commit):
    folder = os.path.join(HERE, ".build", "commits", commit)
    if not os.path.exists(folder):
        archive = subprocess.check_output(["git", "archive", commit], cwd=os.path.dirname(HERE))
        os.makedirs(folder)
        subprocess.run(["tar", "-x", "-C", folder], input=archive, check=True)
    return build_swift("shop", folder, STATIC)


def build_now(product="shop"):
    return build_swift(product, flags=STATIC)


def change(shop, setting, value):
    request = urllib.request.Request(f"{shop.dashboard}/internal/settings/{setting}", json.dumps({"value": value}).encode(),
                                     OPERATOR_HEADERS, method="PUT")
    urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request).close()


@contextlib.contextmanager
def running(program, server=None, flags=(), variables=None):
    """A shop with cheap sign-ups and endless stock, audited at its end.

    `server` is the URL of an empty PostgreSQL database; `flags` are added to `shop run`.
    """
    with tempfile.TemporaryDirectory() as data:
        place = ["--data", data] + (["--database", server] if server else [])
        environment = {**os.environ, "APUS_METRICS_TOKEN": METRICS_TOKEN, "APUS_SECRET": SECRET, **(variables or {})}
        with contextlib.ExitStack() as stack:
            port, opening = free_port(), ""
            process = stack.enter_context(subprocess.Popen([program, "run", *place, "--port", str(port), *flags], stdout=subprocess.PIPE,
                                                           text=True, env=environment))
            stack.callback(process.terminate)
            for line in process.stdout:
                opening += line
                if "The shop is open" in line:
                    break
            shop = types.SimpleNamespace(pid=process.pid, data=data, url=f"http://127.0.0.1:{port}",
                                         dashboard=re.search(r"dashboard-1 +(\S+)", opening).group(1))
            change(shop, "user/scrypt_log2_n", 10)
            change(shop, "user/scrypt_p", 1)
            if server:
                subprocess.run(["psql", "-Xq", server, "-c", "SET search_path = shop_inventory; " + RESTOCK], check=True)
            else:
                with contextlib.closing(sqlite3.connect(os.path.join(data, "inventory.db"))) as database, database:
                    database.execute(RESTOCK)
            yield shop
        subprocess.run([program, "audit", *place], check=True, stdout=subprocess.DEVNULL)


@contextlib.contextmanager
def load(bench, shop, *flags):
    """Runs `shop bench`. The body begins when the buyers have logged in; `report` is there after it."""
    command = [bench, "bench", "--json", "--url", shop.url, "--ramp", str(RAMP_SECONDS), *map(str, flags)]
    with tempfile.TemporaryFile("w+") as output, subprocess.Popen(command, stdout=output, stderr=subprocess.PIPE, text=True,
                                                                  env={**os.environ, "APUS_SECRET": SECRET}) as process:
        said = ""
        while "are logged in" not in said and (line := process.stderr.readline()):
            said = line
        yield process
        said += process.stderr.read()
        if process.wait():
            sys.exit(said[-2000:])
        output.seek(0)
        process.report = json.load(output)


def accepted(shop):
    with contextlib.closing(sqlite3.connect(os.path.join(shop.data, "order.db"))) as database:
        return database.execute("SELECT COALESCE(MAX(rowid), 0) FROM orders").fetchone()[0]


def measure(program, arguments, server=None, flags=(), variables=None):
    """Returns the confirmed orders a second."""
    with running(program, server, flags, variables) as shop:
        with load(program, shop, "--buyers", arguments.buyers, "--seconds", arguments.seconds) as process:
            pass
    return process.report["measured"]["confirmed"]["per_second"]


def overload(now, arguments):
    """Counts in the shop's database: a buyer far back in the queue sleeps, and hears of the end later."""
    def served(*flags):
        with running(now) as shop:
            with load(now, shop, "--seconds", 2 * arguments.seconds, *flags) as process:
                end = (time.time() + RAMP_SECONDS + 2 * arguments.seconds) * 1000
            with contextlib.closing(sqlite3.connect(os.path.join(shop.data, "order.db"))) as database:
                query = "SELECT COUNT(*) FROM orders WHERE status = 'confirmed' AND ended_at BETWEEN ? AND ?"
                count = database.execute(query, (end - 2000 * arguments.seconds, end)).fetchone()[0]
        return count / (2 * arguments.seconds), process.report

    print("\n| capacity /s | confirmed /s at three times that | share | refused | p99 ms: browse |\n| --- | --- | --- | --- | --- |")
    for _ in range(arguments.rounds):
        capacity, _ = served("--buyers", CAPACITY_BUYERS)
        rate, report = served("--rate", 3 * capacity, "--buyers", 2000)
        print(f"| {capacity:,.0f} | {rate:,.0f} | {rate / capacity:.2f} | {report['totals']['refused']:,} | "
              f"{report['measured']['browse']['p99_ms']:.0f} |", flush=True)


def auditor(now, arguments):
    """The auditor is on for every other one of its rounds, and then catches up: so half the difference is its cost."""
    pairs = []
    with running(now) as shop, load(now, shop, "--seconds", 4 * AUDIT_SECONDS * arguments.seconds + 1):
        time.sleep(RAMP_SECONDS)
        for _ in range(2 * arguments.seconds):
            pair = []
            for is_on in (False, True):
                change(shop, "order/auditing", is_on)
                first, start = accepted(shop), time.monotonic()
                time.sleep(AUDIT_SECONDS)
                pair.append((accepted(shop) - first) / (time.monotonic() - start))
            pairs.append(pair)
    costs = [100 * (off - on) / (off + on) for off, on in pairs]
    print(f"\nThe auditor costs {statistics.mean(costs):.1f} % of the rate, with a standard error of {statistics.stdev(costs) / len(costs) ** 0.5:.1f}.")


class Discarding(http.server.BaseHTTPRequestHandler):
    """A collector that costs next to nothing."""
    protocol_version = "HTTP/1.1"

    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")


def side_by_side(now, sides, seconds):
    """CPU for an order, and records dropped, with all shops under load at the same time: noise then hits them alike."""
    with contextlib.ExitStack() as stack:
        shops = [stack.enter_context(running(now, variables=variables)) for variables in sides]
        for shop in shops:
            stack.enter_context(load(now, shop, "--buyers", 64, "--seconds", seconds + 3 * len(shops)))
        time.sleep(RAMP_SECONDS)
        first = [(cpu_seconds(shop.pid), accepted(shop)) for shop in shops]
        time.sleep(seconds)
        costs = [(cpu_seconds(shop.pid) - cpu) / (accepted(shop) - count) for shop, (cpu, count) in zip(shops, first)]
        pages = [read_metrics(shop.dashboard) for shop in shops]
    return costs, [sum(map(int, re.findall(r"(?m)^apus_telemetry_dropped_total\S* (\d+)", page))) for page in pages]


def watching(now, arguments):
    collector = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Discarding)
    threading.Thread(target=collector.serve_forever, daemon=True).start()
    export = {"OTEL_EXPORTER_OTLP_ENDPOINT": f"http://127.0.0.1:{collector.server_address[1]}"}
    sides = {
        "nothing": {},
        "metrics": {**export, "OTEL_TRACES_EXPORTER": "none", "OTEL_LOGS_EXPORTER": "none"},
        "metrics, logs, 1 trace in 100": export,
        "metrics, logs, every trace": {**export, "OTEL_TRACES_SAMPLER_ARG": "1"},
    }
    rates, costs, dropped = {name: [] for name in sides}, {name: [] for name in sides}, dict.fromkeys(sides, 0)
    for turn in range(arguments.rounds):
        names = list(sides)[turn % 4:] + list(sides)[:turn % 4]
        for name in names:
            rates[name].append(measure(now, arguments, variables=sides[name]))
        cpu, lost = side_by_side(now, [sides[name] for name in names], 3 * arguments.seconds)
        for name, cost, count in zip(names, cpu, lost):
            costs[name].append(100 * (cost / cpu[names.index("nothing")] - 1))
            dropped[name] += count
    print("\n| exported | orders /s (least to most) | more CPU for an order, % (least to most) | dropped |\n| --- | --- | --- | --- |")
    for name in sides:
        print(f"| {name} | {statistics.median(rates[name]):,.0f} ({min(rates[name]):,.0f} to {max(rates[name]):,.0f}) | "
              f"{statistics.median(costs[name]):.1f} ({min(costs[name]):.1f} to {max(costs[name]):.1f}) | {dropped[name]} |")


def main():
    parts = {part.__name__: part for part in (overload, auditor, watching)}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seconds", type=int, default=6)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--buyers", type=int, default=64)
    parser.add_argument("--now")
    parser.add_argument("--only", choices=parts)
    arguments = parser.parse_args()
    now = arguments.now or build_now()
    for name, part in parts.items():
        if arguments.only in (None, name):
            part(now, arguments)


if __name__ == "__main__":
    main()
