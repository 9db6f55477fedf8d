#!/usr/bin/env python3
"""Compares each wire of RPC with its peer on this machine, and prints a Markdown table with ratios.

usage: Benchmarks/Services/rpc/run.py [--seconds N] [--rounds N] [--only TEXT]

Both sides alternate in every round, and each figure is the median of the rounds. CPU is that of the server, user and system,
for each call. Client and server share this machine's cores, so that only ratios mean something.

--only TEXT   the rows whose name has this in it
"""

import argparse
import contextlib
import os
import sys

sys.path.append(os.path.join(os.path.dirname(__file__), "../.."))
from Support.programs import Server, build_go, build_swift, free_port, median, run

# The name of a row, then server and client of the peer and of Apus: the program's language and its arguments.
ROWS = [
    ("net/rpc; Go's", ("go gob", "go gob"), ("swift net-rpc", "go gob")),
    ("net/rpc on the loop; Go's", ("go gob", "go gob"), ("swift net-rpc loop", "go gob")),
    ("JSON-RPC; Go's `jsonrpc`", ("go json", "go json"), ("swift json-rpc", "go json-rpc")),
    ("JSON-RPC on the loop; Go's `jsonrpc`", ("go json", "go json"), ("swift json-rpc loop", "go json-rpc")),
    ("gRPC, `Codable`; generated", ("swift generated", "go grpc"), ("swift grpc", "go grpc")),
    ("frames of a `ServiceHost`; bare NIO", ("swift bare", "go frames"), ("swift host", "go frames")),
    ("frames on the loop; bare NIO", ("swift bare", "go frames"), ("swift frames loop", "go frames")),
    ("frames at both ends; bare NIO at both", ("swift bare", "swift bare"), ("swift frames loop", "swift frames")),
]
METHODS = {"Echo": "100 bytes", "Record": "16 fields"}


def compare(name, sides, programs, arguments):
    with contextlib.ExitStack() as stack:
        servers = []
        for server, _ in sides:
            language, *words = server.split()
            servers.append(Server(programs[language], free_port(), words))
            stack.callback(servers[-1].stop)
        for method, payload in METHODS.items():
            for callers in (1, 64):
                peer, ours = results = [], []
                for _ in range(arguments.rounds):
                    for server, (_, client), rows in zip(servers, sides, results):
                        language, wire = client.split()
                        before = server.cpu_seconds()
                        figures, _ = run([programs[language], "call", server.port, wire, method, callers, arguments.seconds])
                        rows.append(dict(figures, cpu=(server.cpu_seconds() - before) * 1e6 / figures["count"]))
                rates = median(peer, "rate"), median(ours, "rate")
                print(f"| {name} | {payload}, {callers} | {rates[0]:,.0f} | {rates[1]:,.0f} | {rates[1] / rates[0]:.2f} | "
                      f"{median(peer, 'cpu'):.1f} | {median(ours, 'cpu'):.1f} |", flush=True)
                name = ""


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seconds", type=int, default=1)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--only", default="")
    arguments = parser.parse_args()
    programs = {"go": build_go("Services/rpc/gowires"), "swift": build_swift("rpc-benchmark")}
    print("| Apus; peer | payload, callers | peer /s | Apus /s | ratio | CPU µs: peer | Apus |")
    print("| --- | --- | --- | --- | --- | --- | --- |")
    for name, *sides in ROWS:
        if arguments.only in name:
            compare(name, sides, programs, arguments)
    for method, payload in METHODS.items() if arguments.only in "within the process" else ():
        rows = [run([programs["swift"], "call", 0, "local", method, 1, arguments.seconds])[0] for _ in range(arguments.rounds)]
        print(f"\nA call within the process, {payload}: {1e6 / median(rows, 'rate'):.1f} µs")


if __name__ == "__main__":
    main()
