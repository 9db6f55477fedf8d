#!/usr/bin/env python3
"""Compares a pair of `apus sidecar`s with a pair of Envoys, both with mutual TLS, and prints a Markdown table.

usage: Benchmarks/Traffic/mesh/run.py [--apus PROGRAM] [--seconds N] [--rounds N] [--rate N]

client → HTTP/1.1 → sidecar → mutual TLS 1.3 → sidecar → HTTP/1.1 → nginx, which answers with 1 KiB. Each sidecar has one thread, checks
the SPIFFE id of the other, and keeps metrics; the second asks a policy of one rule and adds X-Forwarded-Client-Cert. Envoy is measured
with HTTP/1.1 between the two, as Istio sets it up, and with HTTP/2, which ours speak.

The rate is that of wrk with 64 connections. The p99 is that of h2load with 16 connections at a fixed rate, less that of the same round
without sidecars. CPU is user and system time of both sidecars for each request at the full rate; memory is that of the larger one at
the end. The pairs alternate in every round, and each figure is the median of the rounds. All share this machine's cores.

--apus PROGRAM  an `apus` that is built already
--rate N        requests a second for the p99
"""

import argparse
import contextlib
import os
import re
import subprocess
import sys
import tempfile
import time

sys.path.append(os.path.join(os.path.dirname(__file__), "../.."))
from Support import proxies
from Traffic.gateway.run import WebServer, wrk
from Support.programs import build_swift, cpu_seconds, free_port, median

PACED_CONNECTIONS = 16
POLICY = """
apiVersion: security.istio.io/v1
kind: AuthorizationPolicy
metadata: {name: origin}
spec:
  selector: {matchLabels: {app: origin}}
  rules:
    - from: [{source: {principals: [cluster.local/ns/default/sa/client]}}]
      to: [{operation: {methods: [GET]}}]
"""


def identity(name):
    return f"spiffe://cluster.local/ns/default/sa/{name}"


def paced_p99(url, seconds, rate):
    """In milliseconds. Each connection has a process, or all would send in the same moment."""
    with tempfile.TemporaryDirectory() as folder:
        each, clients = rate / PACED_CONNECTIONS, []
        for index in range(PACED_CONNECTIONS):
            words = ["h2load", "--h1", "-c1", f"--rps={each}", "--warm-up-time=500ms", f"-D{seconds}", f"--log-file={folder}/{index}", url]
            clients.append(subprocess.Popen(words, stdout=subprocess.PIPE, text=True))
            time.sleep(1 / rate)
        for text in [client.communicate()[0] for client in clients]:
            if " 0 failed, 0 errored" not in text or " 0 4xx, 0 5xx" not in text:
                sys.exit(text)
        microseconds = []
        for name in os.listdir(folder):
            with open(os.path.join(folder, name), encoding="ascii") as log:
                microseconds += [int(line.split()[2]) for line in log]
    return sorted(microseconds)[len(microseconds) * 99 // 100] / 1e3


def mebibytes(process, field):
    with open(f"/proc/{process.pid}/status", encoding="ascii") as file:
        return int(re.search(field + r":\s+(\d+)", file.read())[1]) / 1024


class Bench:
    def __init__(self, stack):
        self.stack = stack
        self.folder = stack.enter_context(tempfile.TemporaryDirectory())
        port = free_port()
        self.origin = self.answering(proxies.origin(self.folder, port), port)

    def start(self, command):
        with open(os.path.join(self.folder, "log"), "a", encoding="utf-8") as log:
            process = self.stack.enter_context(subprocess.Popen([str(word) for word in command], stdout=log, stderr=log))
        self.stack.callback(process.terminate)
        return process

    def answering(self, command, port):
        server = WebServer(command, port)
        self.stack.callback(server.stop)
        return server

    def apus(self, program):
        """The URL and the two processes."""
        plane, peer, authority, port = (free_port() for _ in range(4))
        url = f"http://127.0.0.1:{plane}"

        def mesh(*words):
            return subprocess.check_output([program, "mesh", *words, "--endpoints", url], text=True).strip()

        def sidecar(name, *words):
            token = proxies.write(self.folder, f"{name}.token", mesh("token", name))
            return [program, "sidecar", name, "--endpoints", url, "--token-file", token, "--authority", f"127.0.0.1:{authority}",
                    "--proxy", "0", *words]

        node = self.start([program, "server", "--data-dir", f"{self.folder}/plane", "--listen-client-urls", url, "--advertise-client-urls", url,
                           "--listen-peer-urls", f"http://127.0.0.1:{peer}"])
        while subprocess.run([program, "ctl", "endpoint", "health", "--endpoints", url], capture_output=True, check=False).returncode:
            if node.poll() is not None:
                sys.exit(f"{node.args} has ended")
            time.sleep(0.1)
        mesh("init", "--dir", f"{self.folder}/keys")
        self.start([program, "mesh", "authority", "--endpoints", url, "--dir", f"{self.folder}/keys", "--listen", f"127.0.0.1:{authority}"])
        mesh("apply", proxies.write(self.folder, "policy.yaml", POLICY))
        callee = self.start(sidecar("origin", "--port", self.origin.port, "--listen", "127.0.0.1:0"))
        caller = self.answering(sidecar("client", "--upstream", f"origin={port}"), port)
        return caller.url, [caller.process, callee]

    def certificates(self):
        key = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 1 -keyout {0}.key -out {0}.pem -subj /O={0}"
        leaf = " -CA root.pem -CAkey root.key -addext basicConstraints=CA:FALSE -addext subjectAltName=URI:"
        for command in [key.format("root")] + [key.format(name) + leaf + identity(name) for name in ("client", "origin")]:
            subprocess.run(command.split(), cwd=self.folder, check=True, capture_output=True)

    def envoy(self, between):
        inner, port = free_port(), free_port()
        callee = self.start(proxies.envoy_sidecar(self.folder, inner, self.origin.port, "origin", identity("client"), None))
        caller = self.answering(proxies.envoy_sidecar(self.folder, port, inner, "client", identity("origin"), between), port)
        return caller.url, [caller.process, callee]


def measure(url, processes, arguments):
    before = sum(cpu_seconds(process.pid) for process in processes)
    figures = wrk(url, arguments.seconds)
    cpu = (sum(cpu_seconds(process.pid) for process in processes) - before) * 1e6 / figures["count"]
    return {"rate": figures["rate"], "cpu": cpu, "p99": paced_p99(url, arguments.seconds, arguments.rate)}


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--apus")
    parser.add_argument("--seconds", type=int, default=3)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--rate", type=int, default=1000)
    arguments = parser.parse_args()
    program = arguments.apus or build_swift("apus")
    with contextlib.ExitStack() as stack:
        bench = Bench(stack)
        bench.certificates()
        pairs = {"none": (bench.origin.url, []), "Envoy, HTTP/1.1 between": bench.envoy("http/1.1"),
                 "Envoy, HTTP/2 between": bench.envoy("h2"), "Apus": bench.apus(program)}
        results = {name: [] for name in pairs}
        for _ in range(arguments.rounds):
            for name, (url, processes) in pairs.items():
                results[name].append(measure(url, processes, arguments))
                results[name][-1]["added"] = results[name][-1]["p99"] - results["none"][-1]["p99"]
        print(f"| sidecars | requests/s | to Envoy | p99 at {arguments.rate:,}/s, ms | added | to Envoy | CPU, µs | MiB resident | of them not files |")
        print("| --- " * 9 + "|")
        peer = results["Envoy, HTTP/1.1 between"]
        for name, rows in results.items():
            rate, added, processes = median(rows, "rate"), median(rows, "added"), pairs[name][1]
            cells = [name, f"{rate:,.0f}", f"{rate / median(peer, 'rate'):.2f}", f"{median(rows, 'p99'):.2f}"]
            if processes:
                cells += [f"{added:.2f}", f"{added / median(peer, 'added'):.2f}" if median(peer, "added") > 0 else "", f"{median(rows, 'cpu'):.0f}"]
                cells += [f"{max(mebibytes(process, field) for process in processes):.1f}" for field in ("VmRSS", "RssAnon")]
            print("| " + " | ".join(cells + [""] * (9 - len(cells))) + " |")


if __name__ == "__main__":
    main()
