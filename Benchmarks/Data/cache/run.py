#!/usr/bin/env python3
"""The client beside redis-benchmark, hits beside ristretto, and hit rates beside the algorithms of libCacheSim."""

import argparse
import gzip
import lzma
import os
import pathlib
import subprocess
import sys
import tempfile

sys.path.append(os.path.join(os.path.dirname(__file__), "../.."))
from Support.programs import CACHE, build_go, build_swift, free_port, run, serving

sys.path.insert(0, os.path.join(CACHE, "python", "libcachesim"))
import libcachesim  # noqa: E402
import numpy  # noqa: E402

ALGORITHMS = ["LRU", "ARC", "LIRS", "S3FIFO", "WTinyLFU", "Sieve"]
# Files of Caffeine's simulator, and the sizes of the cache. The policy's constants were not chosen on those after orm-night.
PUBLIC = {
    "gli.trace.gz": [1000], "multi2.trace.gz": [1800], "multi3.trace.gz": [800], "sprite.trace.gz": [800],
    "web07.trace.xz": [3000], "web12.trace.xz": [500], "orm-busy.trace.xz": [625], "orm-night.trace.xz": [2500],
    "2_pools.trace.gz": [200], "cs.trace.gz": [700], "w106.trace.xz": [5000], "scarab-recs.trace.xz": [5000],
}
MAX_ACCESSES = 600_000


def best(sides, rounds):
    """Alternating. Neighbours of a virtual machine only ever slow a short round down, by up to two thirds."""
    return [max(column) for column in zip(*([side() for side in sides] for _ in range(rounds)))]


def client(ours, rounds):
    print("| command | connections | pipeline | Apus | redis-benchmark | ratio |\n| --- | --- | --- | --- | --- | --- |")
    port = free_port()
    # A core each: where the scheduler puts the two would otherwise decide the result.
    cores = sorted(os.sched_getaffinity(0))
    server, caller = (["taskset", "--cpu-list", str(core)] for core in (cores[0], cores[-1]))
    with tempfile.TemporaryDirectory() as folder, \
            serving([*server, "redis-server", "--bind", "127.0.0.1", "--port", port, "--dir", folder, "--save", ""], port):
        for name, connections, tasks, pipeline, count in [
                ("GET", 1, 1, 1, 10_000), ("GET", 50, 50, 1, 50_000), ("SET", 50, 50, 1, 50_000), ("GET", 50, 50, 16, 600_000),
                ("SET", 50, 50, 16, 600_000), ("GET", 1, 50, 1, 200_000)]:
            depth = pipeline * tasks // connections
            load = caller + f"redis-benchmark --csv -p {port} -t {name} -c {connections} -P {depth} -n {count}".split()
            own, peer = best([
                lambda: run([*caller, ours, "client", port, name, connections, tasks, pipeline, count])[0]["rate"],
                lambda: float(subprocess.check_output(load, text=True).splitlines()[-1].split('"')[3])], rounds)
            how = depth if tasks == connections else f"{depth}, ours by {tasks} tasks that each send one"
            print(f"| {name} | {connections} | {how} | {own:,.0f} | {peer:,.0f} | {own / peer:.2f} |", flush=True)


def hits(ours, rounds):
    print("| million a second | threads | Apus | ristretto | ratio |\n| --- | --- | --- | --- | --- |")
    ristretto = build_go("Data/cache/ristretto")
    for title, kind, threads in [("hits", "plain", 1), ("hits", "plain", 2), ("hits of entries that expire", "expiring", 2),
                                 ("with a write in 100", "mixed", 2), ("`Cache.value(for:)`, keys as text", "tiered", 2)]:
        own, peer = best([
            lambda: run([ours, "hits", kind, threads, 4_000_000 if kind == "tiered" else 20_000_000])[0]["rate"],
            lambda: run([ristretto, kind.replace("tiered", "expiring"), threads, 6_000_000])[0]["rate"]], rounds)
        print(f"| {title} | {threads} | {own / 1e6:.1f} | {peer / 1e6:.1f} | {own / peer:.1f} |", flush=True)


def generated():
    random = numpy.random.default_rng(2)
    weights = numpy.arange(1, 100_001) ** -0.9

    def zipf(count):
        return random.choice(len(weights), count, p=weights / weights.sum())

    yield "Zipf 0.9", zipf(500_000), [1000, 10_000]
    scans = [part for index in range(10) for part in (zipf(40_000), numpy.arange(10_000) + 10**6 + index * 10_000)]
    yield "Zipf with scans", numpy.concatenate(scans), [2000]
    yield "a loop of 2,000", numpy.arange(400_000) % 2000, [1000]
    yield "Zipf that shifts five times", numpy.concatenate([zipf(100_000) + index * 100_000 for index in range(5)]), [5000]


def public(folder):
    for name, sizes in PUBLIC.items():
        path = next(folder.rglob(name), None) or sys.exit(f"there is no {name} below {folder}")
        content = (gzip if name.endswith(".gz") else lzma).open(path).read()
        if name.endswith(".gz"):
            keys = [int(word) for word in content.split() if word.isdigit()]
        else:
            keys = numpy.frombuffer(content, ">u8" if name.startswith("scarab") else ">u4")
        yield name.split(".")[0], keys[:MAX_ACCESSES], sizes


def rates(ours, traces):
    print(f"| trace | entries | Apus | {' | '.join(ALGORITHMS)} | to the best |\n|{' --- |' * (len(ALGORITHMS) + 4)}")
    for title, keys, sizes in traces:
        records = numpy.zeros(len(keys), dtype=[("time", "<u4"), ("key", "<u8"), ("size", "<u4"), ("next", "<i8")])
        records["key"], records["size"], records["next"] = numpy.unique(keys, return_inverse=True)[1] + 1, 1, -1
        with tempfile.NamedTemporaryFile() as file:
            records.tofile(file.name)
            for size in sizes:
                own = run([ours, "trace", file.name, size])[0]["rate"] / 10_000
                peers = [100 - 100 * getattr(libcachesim, name)(cache_size=size, hashpower=16).process_trace(
                    libcachesim.TraceReader(file.name, libcachesim.TraceType.ORACLE_GENERAL_TRACE))[0] for name in ALGORITHMS]
                cells = " | ".join(f"{rate:.1f}" for rate in [own, *peers])
                print(f"| {title} | {size:,} | {cells} | {round(own - max(peers), 1) + 0:+.1f} |", flush=True)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=7)
    parser.add_argument("--only", choices=["client", "hits", "rates"])
    parser.add_argument("--traces", type=pathlib.Path, help="a clone of github.com/ben-manes/caffeine, for its public traces")
    arguments = parser.parse_args()
    ours = build_swift("cache-benchmark")
    tables = {
        "client": lambda: client(ours, arguments.rounds), "hits": lambda: hits(ours, arguments.rounds),
        "rates": lambda: rates(ours, [*generated(), *(public(arguments.traces) if arguments.traces else [])]),
    }
    for name, table in tables.items():
        if arguments.only in (None, name):
            table()
            print()


if __name__ == "__main__":
    main()
