#!/usr/bin/env python3
"""Measures how fast the console ingests samples and spans, and its memory, and prints Markdown tables with ratios.

usage: Benchmarks/Operations/telemetry/run.py [--series N] [--steps N] [--spans N] [--rounds N] [--apus PROGRAM]

Each load runs at the usual size and at ten times that, over four connections, against a new server with an empty directory.
Samples go by remote write to Prometheus and to `apus console`, alternating; spans go by OTLP to the console. Both servers
acknowledge after writing to a file, without fsync. The console has its default settings, except for `--max-series` where the
load needs it. Each figure is the median of the rounds. CPU is the server's, and memory is its resident size after the load.
"load CPU" is the share of one core that the load generator takes. All share this machine's cores.

--series N      the usual number of series; each gets --steps samples
--spans N       the usual number of spans
--apus PROGRAM  the `apus` of a package; without it the release build of this repository is made
"""

import argparse
import json
import os
import secrets
import sys
import tempfile
import time
import urllib.parse
import urllib.request
from typing import Any

sys.path.append(os.path.join(os.path.dirname(__file__), "../.."))
from Support.programs import build_go, build_swift, cpu_seconds, free_port, median, resident_kib, run, serving

DEFAULT_MAX_SERIES: int = 50_000
TOKEN: str = secrets.token_hex(16)
Figures = dict[str, float]


def query(port: int, text: str) -> Any:
    """Returns the result of a query, and waits for a server that is still starting."""
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    opener.addheaders = [("Authorization", f"Bearer {TOKEN}")]
    for _ in range(200):
        try:
            with opener.open(f"http://127.0.0.1:{port}/api/v1/query?query={urllib.parse.quote(text)}", timeout=60) as response:
                return json.load(response)["data"]["result"]
        except OSError:
            time.sleep(0.05)
    sys.exit(f"the server on port {port} does not respond to {text}")


class Bench:
    def __init__(self, apus: str, rounds: int) -> None:
        self.apus: str = apus
        self.rounds: int = rounds
        self.load: str = build_go("Operations/telemetry/goload")

    def command(self, server: str, port: int, directory: str, series: int) -> list[str]:
        if server == "Prometheus":
            return ["prometheus", "--config.file=/dev/null", f"--storage.tsdb.path={directory}", f"--web.listen-address=127.0.0.1:{port}",
                    "--web.enable-remote-write-receiver"]
        limit = ["--max-series", str(2 * series)] if 2 * series > DEFAULT_MAX_SERIES else []
        return [self.apus, "console", "--listen", str(port), "--data-dir", directory, *limit]

    def measure(self, server: str, series: int, count: int) -> Figures:
        """Sends `count` samples to each of `series` series, or `count` spans if there are no series."""
        port = free_port()
        with (tempfile.TemporaryDirectory() as directory,
              serving(self.command(server, port, directory, series), port, APUS_CONSOLE_TOKEN=TOKEN) as process):
            query(port, "1")
            before = cpu_seconds(process.pid)
            url = f"http://127.0.0.1:{port}"
            load = ["samples", f"{url}/api/v1/write", series] if series else ["spans", f"{url}/v1/traces"]
            figures, _ = run([self.load, *load, count], APUS_CONSOLE_TOKEN=TOKEN)
            figures.update(cpu=(cpu_seconds(process.pid) - before) * 1e6 / figures["count"], mib=resident_kib(process.pid) / 1024)
            if series:
                stored = query(port, "sum(count_over_time(bench_requests_0_total[1h]))")
                if [row["value"][1] for row in stored] != [str(len(range(0, series, 100)) * count)]:
                    sys.exit(f"{server} has lost samples: {stored}")
            return dict(figures)

    def samples(self, usual: int, steps: int) -> None:
        print("| series | samples | server | samples/s | ratio | CPU µs | MiB | ratio | load CPU |\n" + "| --- " * 9 + "|")
        for series in (usual, 10 * usual):
            results: dict[str, list[Figures]] = {"Prometheus": [], "Apus": []}
            for _ in range(self.rounds):
                for server, rows in results.items():
                    rows.append(self.measure(server, series, steps))
            for server, rows in results.items():
                rate, mib, peer = median(rows, "rate"), median(rows, "mib"), results["Prometheus"]
                print(f"| {series:,} | {series * steps:,} | {server} | {rate:,.0f} | {rate / median(peer, 'rate'):.2f} | {median(rows, 'cpu'):.2f} "
                      f"| {mib:.0f} | {mib / median(peer, 'mib'):.2f} | {median(rows, 'load'):.0f} % |", flush=True)

    def spans(self, usual: int) -> None:
        print("\n| spans | spans/s | CPU µs | MiB | load CPU |\n" + "| --- " * 5 + "|")
        for count in (usual, 10 * usual):
            rows = [self.measure("Apus", 0, count) for _ in range(self.rounds)]
            print(f"| {count:,} | {median(rows, 'rate'):,.0f} | {median(rows, 'cpu'):.1f} | {median(rows, 'mib'):.0f} "
                  f"| {median(rows, 'load'):.0f} % |", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--series", type=int, default=10_000)
    parser.add_argument("--steps", type=int, default=40)
    parser.add_argument("--spans", type=int, default=50_000)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--apus")
    arguments = parser.parse_args()
    bench = Bench(arguments.apus or build_swift("apus"), arguments.rounds)
    bench.samples(arguments.series, arguments.steps)
    bench.spans(arguments.spans)


if __name__ == "__main__":
    main()
