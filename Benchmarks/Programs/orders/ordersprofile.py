#!/usr/bin/env python3
"""Prints where the time of one order goes, on all cores, while 64 buyers order. Needs wrk, perf, and the right to use it.

usage: Benchmarks/Programs/orders/ordersprofile.py [--seconds N] [--now PROGRAM]

A sample in the kernel counts for the call that led there; any other for the code that it is in. The floor of a step is
what it costs in three requests for one product: an order has three requests, too, and all its work besides.
"""

import argparse
import collections
import contextlib
import glob
import os
import re
import subprocess
import sys
import tempfile
import time

sys.path.append(os.path.join(os.path.dirname(__file__), "../.."))
import Programs.orders.run as orders

HERTZ = 2000
KERNEL = [
    ("kernel: syncs, and the disk's interrupts", r"fdatasync|fsync|blk_|virtblk"),
    ("kernel: writing, reading and locking files", r"ext4_|pwrite|pread|fcntl|flock|sys_link|sys_unlink|openat"),
    ("kernel: sockets", r"tcp_|sock_|net_rx"),
    ("kernel: waking and switching threads", r"futex|epoll|schedule|eventfd|nanosleep|try_to_wake|timerfd"),
    ("kernel: other", r""),
]
USER = [
    ("SQLite", r"libsqlite"),
    ("allocating", r"malloc|_int_free|cfree|unlink_chunk|swift_slow|swift_(de)?alloc|swift_deallocClass"),
    ("counting references", r"swift_(bridgeObject)?[rR]e(tain|lease)|RefCounts|swift_isUniquely"),
    ("copying, comparing and hashing bytes", r"memmove|memcpy|memset|memcmp|strlen|_StringGuts|Hasher|_stringCompare"),
    ("generic types at run time", r"Metadata|getCache|ConcurrentReadable|GenericCache|[wW]itnessTable|[cC]onform|ynamicCast|tryCast"),
    ("tasks, locks and their queues", r"swift_task|swift_job|swift_continuation|Task|StackAllocator|dispatch|Dispatch|pthread_|runJob|StatusRecord|Checked.*Continuation"),
    ("JSON: parsing and writing", r"JSON|codingContainer|Coding"),
    ("cryptography", r"Crypto"),
    ("SQL: queries, rows and queues", r"ApusSQL|GRDB"),
    ("HTTP: parsing and routing", r"ApusGateway|ApusHTTP|ApusHosting|Hummingbird|HTTPTypes|NIO|ApusTraffic"),
    ("calls between services, policies, metrics", r"ApusRPC|ApusResilience|ApusPlacement|ApusObservability|Metrics|ApusChannels|ApusCoordination"),
    ("sagas, messages, and the shop's own code", r"ApusTransactions|ApusMessaging|ApusSecurity|4shop"),
    ("strings, collections and the rest", r""),
]


def samples(path):
    """For each: the process, the thread, its name, and its frames from the innermost."""
    text = subprocess.check_output(["perf", "script", "-i", path, "-F", "comm,pid,tid,ip,sym,dso", "--no-inline", "--no-demangle"],
                                   text=True, errors="replace", stderr=subprocess.DEVNULL)
    for block in text.strip().split("\n\n"):
        head, *frames = block.strip().split("\n")
        if frames:
            name, numbers = head.rsplit(None, 1)
            yield *map(int, numbers.split("/")), name, frames


def step(frames):
    in_kernel = [frame for frame in frames if "kernel.kallsyms" in frame]
    text, rules = (" ".join(in_kernel), KERNEL) if in_kernel else (frames[0], USER)
    return next(name for name, pattern in rules if re.search(pattern, text))


def thread(name):
    return "event loops" if name.startswith("NIO-") else "tasks"


def counters(shop):
    def numbers(path):
        with open(path, encoding="ascii") as file:
            return {name: int(value) for name, value in re.findall(r"(?m)^(\w+):\s+(\d+)", file.read())}

    io, threads = numbers(f"/proc/{shop.pid}/io"), [numbers(path) for path in glob.glob(f"/proc/{shop.pid}/task/*/status")]
    device = os.stat(shop.data).st_dev
    with open("/proc/diskstats", encoding="ascii") as file:
        disks = [line.split() for line in file]
    flushes = sum(int(disk[18]) for disk in disks if os.makedev(int(disk[0]), int(disk[1])) == device)
    return {"orders": orders.accepted(shop), "reads": io["syscr"], "writes": io["syscw"], "KiB written": io["wchar"] / 1024,
            "flushes of the disk": flushes, "wake-ups": sum(status["voluntary_ctxt_switches"] for status in threads)}


@contextlib.contextmanager
def recording(path):
    command = ["perf", "record", "-qag", "-e", "cpu-clock", "-F", str(HERTZ), "-o", path, "--", "sh", "-c", "echo; read _; true"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as perf:
        perf.stdout.readline()
        yield


def microseconds(path, shop, generator, rate):
    """For one of `rate` a second: the time of each process and thread, and of each step."""
    taken, places, steps = list(samples(path)), collections.Counter(), collections.Counter()
    of_sqlite = {tid for _, tid, _, frames in taken if any("SQLiteWriteQueueC5drain" in frame for frame in frames)}
    each = os.cpu_count() * 1e6 / rate / len(taken)
    for pid, tid, name, frames in taken:
        kind = "SQLite's threads" if tid in of_sqlite else thread(name)
        place = {shop.pid: f"shop: {kind}", generator.pid: "the generator", 0: "idle"}.get(pid, "others")
        places[place] += each
        steps[place if pid in (generator.pid, 0) else step(frames)] += each
    return places, steps


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seconds", type=int, default=8)
    parser.add_argument("--now")
    arguments = parser.parse_args()
    program = arguments.now or orders.build_now()
    with tempfile.TemporaryDirectory() as folder:
        with orders.running(program) as shop:
            command = ["wrk", "-t1", "-c48", "-d5", f"{shop.url}/products/nest-box"]
            with recording(f"{folder}/reads"), subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as wrk:
                ceiling = float(re.search(r"Requests/sec: +([\d.]+)", wrk.stdout.read()).group(1)) / 3
            with orders.load(program, shop, "--seconds", arguments.seconds + 3) as bench:
                time.sleep(orders.RAMP_SECONDS)
                with recording(f"{folder}/orders"):
                    first = counters(shop)
                    time.sleep(arguments.seconds)
                    last = counters(shop)
        count = last["orders"] - first["orders"]
        tables = microseconds(f"{folder}/orders", shop, bench, count / arguments.seconds)
        floors = microseconds(f"{folder}/reads", shop, wrk, ceiling)
    print(f"{count / arguments.seconds:,.0f} orders a second; the floor allows {ceiling:,.0f}.")
    for title, table, floor in zip(("process and thread", "step"), tables, floors):
        print(f"\n| {title} | µs an order | floor |\n| --- | --- | --- |")
        for name, value in table.most_common():
            print(f"| {name} | {value:,.0f} | {floor[name]:,.0f} |")
        print(f"| all | {table.total():,.0f} | {floor.total():,.0f} |")
    print("\nFor each order, the shop makes " + ", ".join(f"{(last[name] - first[name]) / count:.1f} {name}" for name in first if name != "orders") + ".")


if __name__ == "__main__":
    main()
