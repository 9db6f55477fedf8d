"""The saga that DBOS and Temporal run, as in ../Program, and its measurement. ../run.py starts them."""

import argparse
import itertools
import os
import sqlite3
import sys
import threading
import time
from collections.abc import Iterator

from programs import tree_cpu_seconds

ACCOUNTS = 10_000
# The steps, with the amount that each adds to an account of its own database.
STEPS = {"out": -1, "in": 1}


def parser() -> argparse.ArgumentParser:
    flags = argparse.ArgumentParser()
    flags.add_argument("kind", choices=["empty", "saga"])
    flags.add_argument("clients", type=int)
    flags.add_argument("seconds", type=float)
    flags.add_argument("directory", help="for the databases of the steps")
    flags.add_argument("address", help="of the engine's database or server")
    flags.add_argument("--server", type=int, help="the process ID of that server")
    return flags


class Banks:
    """A SQLite file for each step; every commit is synced."""

    def __init__(self, arguments: argparse.Namespace) -> None:
        self.is_empty = arguments.kind == "empty"
        self.databases: dict[str, tuple[sqlite3.Connection, threading.Lock]] = {}
        for name in STEPS:
            database = sqlite3.connect(os.path.join(arguments.directory, f"{name}.db"), check_same_thread=False)
            database.executescript(
                "PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; CREATE TABLE barrier (id TEXT PRIMARY KEY);"
                "CREATE TABLE accounts (id BIGINT PRIMARY KEY, balance BIGINT NOT NULL)"
            )
            with database:
                database.executemany("INSERT INTO accounts VALUES (?, 0)", zip(range(ACCOUNTS)))
            self.databases[name] = database, threading.Lock()

    def run(self, step: str, number: int) -> None:
        """Runs one transaction: a barrier row, which makes the step idempotent, and an update."""
        if self.is_empty:
            return
        database, lock = self.databases[step]
        with lock, database:
            if database.execute("INSERT OR IGNORE INTO barrier VALUES (?)", [str(number)]).rowcount:
                database.execute("UPDATE accounts SET balance = balance + ? WHERE id = ?", [STEPS[step], number % ACCOUNTS])

    def check(self, sagas: int) -> None:
        for step, (database, _) in self.databases.items():
            total = database.execute("SELECT SUM(balance) FROM accounts").fetchone()[0]
            if total != (0 if self.is_empty else STEPS[step] * sagas):
                sys.exit(f"{sagas} sagas left the database of '{step}' with {total}")


class Measurement:
    """Begins after saga 0, which warms the engine up, and ends when the last saga has ended."""

    def __init__(self, arguments: argparse.Namespace) -> None:
        self.server: int | None = arguments.server
        self.start = self.read()
        self.end = time.monotonic() + arguments.seconds
        self.numbers = itertools.count(1)

    def read(self) -> tuple[float, float, float]:
        return time.monotonic(), time.process_time(), tree_cpu_seconds(self.server) if self.server else 0

    def sagas(self) -> Iterator[int]:
        """Yields the numbers of one client's sagas until the time is up."""
        while time.monotonic() < self.end:
            yield next(self.numbers)

    def report(self, banks: Banks) -> None:
        seconds, own, server = (now - before for now, before in zip(self.read(), self.start, strict=True))
        count = next(self.numbers) - 1
        banks.check(count + 1)
        print(f"rate={count / seconds:.0f} cpu={(own + server) / count * 1e6:.0f} server={server / count * 1e6:.0f}")
