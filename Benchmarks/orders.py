#!/usr/bin/env python3
"""Measures the CPU time that the shop needs for a confirmed order, beside an earlier commit, and prints a Markdown table.

usage: Benchmarks/orders.py [--seconds N] [--rounds N] [--buyers N] [--before COMMIT|PROGRAM] [--now PROGRAM]

Each round starts `shop run` of both on a new folder, and ends with `shop audit`. CPU is user and system time of the whole shop,
gateway included, after the buyers have logged in and warmed it up. Each figure is the median of the rounds.
"""

import argparse
import contextlib
import os
import re
import sqlite3
import subprocess
import tempfile
import time
import urllib.request

from programs import HERE, build_go, build_swift, cpu_seconds, free_port, median

WARM_UP_SECONDS = 4
RESTOCK = "UPDATE products SET initial = initial + 100000000, available = available + 100000000"


def build_commit(commit):
    folder = os.path.join(HERE, ".build", "commits", commit)
    if not os.path.exists(folder):
        archive = subprocess.check_output(["git", "archive", commit], cwd=os.path.dirname(HERE))
        os.makedirs(folder)
        subprocess.run(["tar", "-x", "-C", folder], input=archive, check=True)
    return build_swift("shop", folder)


def prepare(shop, data, server):
    """Waits until the shop is open, then makes signing up cheap and the stock endless."""
    opening = ""
    for line in shop.stdout:
        opening += line
        if "The shop is open" in line:
            break
    dashboard = re.search(r"dashboard-1 +(\S+)", opening).group(1)
    for key, value in (("scrypt_log2_n", 10), ("scrypt_p", 1)):
        request = urllib.request.Request(f"{dashboard}/internal/settings/user/{key}", b'{"value":%d}' % value,
                                         {"Content-Type": "application/json"}, method="PUT")
        urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request).close()
    if server:
        subprocess.run(["psql", "-Xq", server, "-c", "SET search_path = shop_inventory; " + RESTOCK], check=True)
    else:
        with contextlib.closing(sqlite3.connect(os.path.join(data, "inventory.db"))) as database, database:
            database.execute(RESTOCK)


def measure(program, buyers, arguments, server=None, more=()):
    """`server` is the URL of an empty PostgreSQL database; `more` has the flags of each of several processes."""
    with tempfile.TemporaryDirectory() as data:
        place = ["--data", data] + (["--database", server] if server else [])
        with contextlib.ExitStack() as stack:
            def start(*command):
                process = stack.enter_context(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
                stack.callback(process.terminate)
                return process

            def counts(after):
                time.sleep(after)
                print(file=load.stdin, flush=True)
                return [*map(int, load.stdout.readline().split()), cpu_seconds(shop.pid), time.monotonic()]

            port = free_port()
            shop = start(program, "run", "--port", str(port), *place, *(more[0] if more else ()))
            prepare(shop, data, server)
            for flags in more[1:]:
                start(program, "run", *place, *flags).stdout.readline()
            load = start(buyers, f"http://127.0.0.1:{port}", str(arguments.buyers))
            counts(0)
            first, last = counts(WARM_UP_SECONDS), counts(arguments.seconds)
        subprocess.run([program, "audit", *place], check=True, stdout=subprocess.DEVNULL)
    orders, requests, refused, cpu, seconds = (end - begin for begin, end in zip(first, last))
    return {"rate": orders / seconds, "cpu": cpu * 1000 / orders, "requests": requests / orders, "refused": refused}


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seconds", type=int, default=10)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--buyers", type=int, default=64)
    parser.add_argument("--before", default="4400101")
    parser.add_argument("--now")
    arguments = parser.parse_args()
    before = arguments.before if os.path.isfile(arguments.before) else build_commit(arguments.before)
    programs = {arguments.before: before, "now": arguments.now or build_swift("shop")}
    buyers, results = build_go("buyers"), {name: [] for name in programs}
    for _ in range(arguments.rounds):
        for name, program in programs.items():
            results[name].append(measure(program, buyers, arguments))
    print("| | CPU ms an order (least to most) | ratio | orders /s | requests an order | refused |")
    print("| --- | --- | --- | --- | --- | --- |")
    for name, rows in results.items():
        cpu, each = median(rows, "cpu"), [row["cpu"] for row in rows]
        print(f"| {name} | {cpu:.2f} ({min(each):.2f} to {max(each):.2f}) | {cpu / median(results[arguments.before], 'cpu'):.2f} | "
              f"{median(rows, 'rate'):,.0f} | {median(rows, 'requests'):.2f} | {median(rows, 'refused'):.0f} |")


if __name__ == "__main__":
    main()
