#!/usr/bin/env python3
"""The embedded log beside JetStream, Redis, RabbitMQ and the disk: 256 bytes, synced before each ack, alternating."""

import argparse
import os
import pathlib
import subprocess
import sys
import tempfile
import time

sys.path.append(os.path.join(os.path.dirname(__file__), "../.."))
from Support.programs import build_go, build_swift, free_port, median, medians, run, serving


class Sides:
    """Each gives a rate, from a new server in a new folder."""

    def __init__(self, seconds):
        self.ours, self.nats, self.seconds = build_swift("message-benchmark"), build_go("Transactions/messages/jetstream"), seconds

    def embedded(self, place, _, publishers):
        return run([self.ours, "publish", place, publishers, self.seconds])[0]["rate"]

    def remote(self, folder, port, publishers):
        with serving([self.ours, "server", port, folder], port):
            return self.embedded(port, None, publishers)

    def jetstream(self, folder, port, publishers):
        (folder / "conf").write_text(f'listen: 127.0.0.1:{port}\njetstream {{ store_dir: "{folder}", sync_interval: always }}\n')
        with serving(["nats-server", "-c", folder / "conf"], port):
            return run([self.nats, port, publishers, self.seconds])[0]["rate"]

    def redis(self, folder, port, publishers):
        settings = f"--bind 127.0.0.1 --port {port} --appendonly yes --appendfsync always --auto-aof-rewrite-percentage 0"
        with serving(["redis-server", *settings.split(), "--dir", folder, "--save", ""], port):
            load = f"redis-benchmark --csv -p {port} -c {publishers} -n {self.seconds * min(publishers, 8) * 8000} XADD s * f"
            return float(subprocess.check_output([*load.split(), "x" * 256], text=True).splitlines()[-1].split('"')[3])

    def rabbitmq(self, folder, port, publishers):
        names = free_port()
        settings = {"NODENAME": "bench@localhost", "NODE_IP_ADDRESS": "127.0.0.1", "NODE_PORT": port, "DIST_PORT": free_port(),
                    "MNESIA_BASE": folder, "LOG_BASE": folder, "ENABLED_PLUGINS_FILE": folder / "plugins",
                    "SERVER_ADDITIONAL_ERL_ARGS": "-start_epmd false -kernel inet_dist_use_interface {127,0,0,1}"}
        environment = {f"RABBITMQ_{name}": str(value) for name, value in settings.items()}
        with serving(["epmd", "-address", "127.0.0.1", "-port", names], names), \
                serving(["/usr/lib/rabbitmq/bin/rabbitmq-server"], port, HOME=str(folder), ERL_EPMD_PORT=str(names), **environment):
            return self.embedded(f"amqp://127.0.0.1:{port}", None, publishers)

    def appending(self, folder, *_, zeros=0):
        with open(folder / "file", "wb", buffering=0) as file:
            for _ in range(zeros):
                file.write(bytes(4096))
            os.fsync(file)
            count, end = 0, time.monotonic() + self.seconds
            while time.monotonic() < end:
                os.pwrite(file.fileno(), b"x" * 256, count * 256)
                os.fdatasync(file)
                count += 1
        return count / self.seconds

    def overwriting(self, folder, *_):
        return self.appending(folder, zeros=2000 * self.seconds)


def publishing(sides, rounds):
    brokers = {"embedded log": sides.embedded, "the same from another process": sides.remote, "JetStream": sides.jetstream,
               "Redis": sides.redis, "RabbitMQ": sides.rabbitmq}
    disk = {"`fdatasync`, appending": sides.appending, "`fdatasync`, overwriting": sides.overwriting}
    print("| publishers | | messages /s | embedded log to it |\n| --- | --- | --- | --- |")
    for publishers, named in ((64, brokers), (1, brokers | disk)):
        def measure(side):
            with tempfile.TemporaryDirectory() as folder:
                return side(pathlib.Path(folder), free_port(), publishers)

        rates = medians([lambda side=side: measure(side) for side in named.values()], rounds)
        for name, rate in zip(named, rates):
            print(f"| {publishers} | {name} | {rate:,.0f} | {rates[0] / rate:.2f} |", flush=True)


def backlog(program, rounds):
    print("\n| a million waiting messages | start, ms | peak memory, MB | fetched and acknowledged /s |\n| --- | --- | --- | --- |")
    for keys, credit in ((0, 1000), (0, 4000), (10_000, 4000)):
        name = f"{keys:,} keys, batches of {credit:,}"
        rows = []
        for _ in range(rounds):
            with tempfile.TemporaryDirectory() as folder:
                run([program, "fill", folder, 1_000_000, keys])
                rows.append(run([program, "drain", folder, 1_000_000, credit])[0])
        print(f"| {name} | {median(rows, 'start_ms'):.0f} | {median(rows, 'peak_kib') * 1024 / 1e6:.0f} | {median(rows, 'rate'):,.0f} |")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seconds", type=int, default=2)
    parser.add_argument("--rounds", type=int, default=3)
    arguments = parser.parse_args()
    sides = Sides(arguments.seconds)
    publishing(sides, arguments.rounds)
    backlog(sides.ours, arguments.rounds)


if __name__ == "__main__":
    main()
