#!/usr/bin/env python3
"""Compares the gateway and `ServiceHost` with their peers on this machine, and prints Markdown tables with ratios.

usage: Benchmarks/Traffic/gateway/run.py [--seconds N] [--rounds N] [--only TEXT] [--servers NAMES] [--apus PROGRAM] [--hello PROGRAM]

Each proxy has one thread and forwards 1 KiB from an nginx, by HTTP/1.1; ours is `apus gateway` with its default settings. A hello has
all cores. The load is 64 connections with one request each at a time, from wrk or, for HTTP/2, h2load. The servers alternate in every
round, and each figure is the median of the rounds.
CPU is that of the server, user and system, for each request. All share this machine's cores, so that only ratios mean something.

--only TEXT      the rows whose name has this in it: "proxy", "hello", "clear", "TLS", "HTTP/2", "idle"
--servers NAMES  some of nginx,haproxy,Envoy,Go,Apus; ratios are to the first
--apus PROGRAM   the `apus` of a package; without it the release build of this repository is made
--hello PROGRAM  a `hello-benchmark` that is built already
"""

import argparse
import contextlib
import http.client
import os
import re
import resource
import ssl
import subprocess
import sys
import tempfile
import time

sys.path.append(os.path.join(os.path.dirname(__file__), "../.."))
from Support import proxies
from Support.programs import Server, build_go, build_swift, free_port, median

CONNECTIONS = 64
# The gateway keeps two descriptors for each connection.
IDLE_CONNECTIONS = min(10_000, resource.getrlimit(resource.RLIMIT_NOFILE)[1] * 7 // 16 - 100)
SETTLING_SECONDS = 4


class WebServer(Server):
    """Is ready when it has answered a request with 200."""

    def __init__(self, command, port, pem=None):
        self.port = port
        self.trust = ssl.create_default_context(cafile=pem) if pem else None
        self.url = f"{'https' if pem else 'http'}://127.0.0.1:{port}/"
        with tempfile.TemporaryFile("w+") as log:
            self.process = subprocess.Popen([str(word) for word in command], stdout=log, stderr=log)
            for _ in range(400):
                try:
                    self.ask().close()
                    return
                except OSError:
                    time.sleep(0.05)
            self.stop()
            log.seek(0)
            sys.exit(f"{command} does not answer at {self.url}: {log.read()}")

    def ask(self):
        """A connection that has had one answer."""
        if self.trust:
            connection = http.client.HTTPSConnection("127.0.0.1", self.port, timeout=10, context=self.trust)
        else:
            connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=10)
        connection.request("GET", "/")
        response = connection.getresponse()
        body = response.read()
        if response.status != 200:
            raise OSError(f"{self.url}: {response.status} {body}")
        return connection


def wrk(url, seconds):
    text = subprocess.check_output(["wrk", "-t1", f"-c{CONNECTIONS}", f"-d{seconds}s", "--latency", url], text=True)
    if "Non-2xx" in text or "Socket errors" in text:
        sys.exit(text)
    p99, unit = re.search(r"^\s+99%\s+([\d.]+)(\w+)", text, re.M).groups()
    return {"count": int(re.search(r"(\d+) requests in", text)[1]), "rate": float(re.search(r"Requests/sec:\s+(\S+)", text)[1]),
            "p99": float(p99) * {"us": 1e-3, "ms": 1, "s": 1e3}[unit]}


def h2load(url, seconds):
    with tempfile.NamedTemporaryFile("r") as log:
        text = subprocess.check_output(["h2load", f"-c{CONNECTIONS}", f"-D{seconds}", f"--log-file={log.name}", url], text=True)
        microseconds = sorted(int(line.split()[2]) for line in log)
    if "protocol: h2" not in text or " 0 failed, 0 errored" not in text:
        sys.exit(text)
    count = len(microseconds)
    return {"count": count, "rate": count / seconds, "p99": microseconds[count * 99 // 100] / 1e3}


class Bench:
    def __init__(self, folder, upstream, arguments):
        self.folder, self.upstream, self.arguments = folder, upstream, arguments
        self.names, self.limits = arguments.servers.split(","), ""
        self.go = build_go("Traffic/gateway/gohttp") if "Go" in self.names else None
        self.apus = arguments.apus or (build_swift("apus") if "Apus" in self.names else None)
        request = ("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=bench -days 90 "
                   "-addext subjectAltName=IP:127.0.0.1 -keyout -")
        self.pem = proxies.write(folder, "tls.pem", subprocess.check_output(request.split(), text=True, stderr=subprocess.DEVNULL))

    def policy(self, port: int, pem: str | None) -> str:
        """Returns the path of the shortest file that serves the load."""
        listen = f"{{address: {port}, tls: {{certificate: {pem}, key: {pem}}}}}" if pem else port
        return proxies.write(self.folder, f"{port}.yaml", f"listen: {listen}\nroutes:\n  - to: 127.0.0.1:{self.upstream}\n{self.limits}")

    @contextlib.contextmanager
    def serving(self, name, role, pem):
        port = free_port()
        words = [port, self.upstream if role == "proxy" else "hello"] + ([pem] if pem else [])
        if name == "Apus" and role == "proxy":
            command = [self.apus, "gateway", self.policy(port, pem)]
        elif name == "Apus":
            command = [self.arguments.hello or build_swift("hello-benchmark"), port, *words[2:]]
        elif name == "Go":
            command = ["env", f"GOMAXPROCS={1 if role == 'proxy' else os.cpu_count()}", self.go, *words]
        else:
            command = getattr(proxies, name.lower())(self.folder, port, self.upstream, pem)
        server = WebServer(command, port, pem)
        try:
            yield server
        finally:
            server.stop()

    def compare(self, row, role, pem, load):
        results = {name: [] for name in self.names if role == "proxy" or name in ("Go", "Apus")}
        with contextlib.ExitStack() as stack:
            servers = {name: stack.enter_context(self.serving(name, role, pem)) for name in results}
            for _ in range(self.arguments.rounds):
                for name, server in servers.items():
                    before = server.cpu_seconds()
                    figures = load(server.url, self.arguments.seconds)
                    results[name].append(dict(figures, cpu=(server.cpu_seconds() - before) * 1e6 / figures["count"]))
        for name, rows in results.items():
            rate, first = median(rows, "rate"), median(next(iter(results.values())), "rate")
            print(f"| {row} | {name} | {rate:,.0f} | {rate / first:.2f} | {median(rows, 'p99'):.2f} | {median(rows, 'cpu'):.1f} |", flush=True)
            row = ""

    def idle(self):
        self.limits = f"limits: {{maxConnections: {2 * IDLE_CONNECTIONS}}}\n"
        # nginx allocates much of a connection at its start, so that the growth alone would flatter it.
        print(f"\n| proxy | MiB at the start | with {IDLE_CONNECTIONS:,} idle connections | KiB for each |\n| --- | --- | --- | --- |")
        for name in self.names:
            with self.serving(name, "proxy", None) as server, contextlib.ExitStack() as stack:
                before = server.resident_kib()
                for _ in range(IDLE_CONNECTIONS):
                    stack.callback(server.ask().close)
                time.sleep(SETTLING_SECONDS)
                after = server.resident_kib()
                print(f"| {name} | {before / 1024:.1f} | {after / 1024:.1f} | {(after - before) / IDLE_CONNECTIONS:.2f} |", flush=True)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seconds", type=int, default=3)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--only", default="")
    parser.add_argument("--servers", default="nginx,haproxy,Envoy,Go,Apus")
    parser.add_argument("--apus")
    parser.add_argument("--hello")
    arguments = parser.parse_args()
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    with tempfile.TemporaryDirectory() as folder, contextlib.ExitStack() as stack:
        bench = Bench(folder, free_port(), arguments)
        stack.callback(WebServer(proxies.origin(folder, bench.upstream), bench.upstream).stop)
        print("| load | server | requests/s | ratio | p99 ms | CPU µs |\n| --- | --- | --- | --- | --- | --- |")
        for role in ("proxy", "hello"):
            for wire, pem, load in (("clear", None, wrk), ("TLS", bench.pem, wrk), ("HTTP/2 over TLS", bench.pem, h2load)):
                if arguments.only in (row := f"{role}, {wire}"):
                    bench.compare(row, role, pem, load)
        if arguments.only in "proxy, idle":
            bench.idle()


if __name__ == "__main__":
    main()
