"""Runs one side of a row on a new database, and measures what it does and uses."""

import argparse
import contextlib
import http.client
import json
import os
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from Data.sql.run import postgres, postmaster, quietly
from Programs.features.rows import ROWS, SEED, Row, effects
from Support.latency import delayed
from Support.programs import CACHE, HERE, TICK, build_go, free_port, resident_kib, wait_until

WARM_UP_SECONDS = 0.7
SETTLE_SECONDS = 3
IDLE_SECONDS = 10
STOP_SECONDS = 15
# For the start of a side, and for its background work after the last request.
MAX_WAIT_SECONDS = 60
POLL_SECONDS = 0.02
MAX_RESIDENT_MIB = 2048
DBOS_PACKAGES: str = f"{CACHE}/python/durable"
SERVER_SETTINGS: list[str] = [
    "fsync=on", "synchronous_commit=on", "shared_buffers=512MB", "max_wal_size=8GB", "checkpoint_timeout=1h",
    "shared_preload_libraries=pg_stat_statements", "log_min_messages=panic",
]
PSQL_SETTINGS: list[str] = [
    "search_path = features_catalog, features_bank, features_work, features_orders, features_live, features_accounts, dbos, public",
    "pg_stat_statements.track = none", "max_parallel_workers_per_gather = 0", "client_min_messages = warning",
]


@dataclass
class Measurement:
    """The work and the costs of one side in one round. CPU times are in seconds."""

    operations: int = 0
    seconds: float = 0
    application_cpu: float = 0
    database_cpu: float = 0
    statements: int = 0
    resident_mib: float = 0
    connections: int = 0
    micros: list[int] = field(default_factory=list)


@contextlib.contextmanager
def running(command: Sequence[object], **options: Any) -> Iterator[subprocess.Popen[str]]:
    with subprocess.Popen([str(part) for part in command], text=True, **options) as process:
        try:
            yield process
        finally:
            process.terminate()
            try:
                process.wait(STOP_SECONDS)
            except subprocess.TimeoutExpired:
                process.kill()


def is_ready(server: subprocess.Popen[str], port: int) -> bool:
    if server.poll() is not None:
        raise RuntimeError("the server has ended")
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=5)
    with contextlib.suppress(OSError), contextlib.closing(connection):
        connection.request("GET", "/readyz")
        return connection.getresponse().status < 300
    return False


def exact_cpu_seconds(pid: int) -> float:
    """Reads the clock of `clock_getcpuclockid`, because the ticks of /proc are too coarse for an idle process."""
    return time.clock_gettime((~pid << 3) | 2)


def limit_memory(server: subprocess.Popen[str]) -> None:
    # A process that has ended has no status file, or no resident size in it.
    with contextlib.suppress(OSError, AttributeError):
        while server.returncode is None and resident_kib(server.pid) < MAX_RESIDENT_MIB * 1024:
            time.sleep(0.25)
        if server.returncode is None:
            print(f"killed the server, because it has over {MAX_RESIDENT_MIB:,} MiB resident", file=sys.stderr)
            server.kill()


def with_database(url: str, name: str) -> str:
    """Returns the URL of another database on the same server. The server ignores the password, which DBOS requires."""
    return f"postgresql://postgres:unused@127.0.0.1:{urlsplit(url).port}/{name}?sslmode=disable"


class Psql:
    """A psql that stays connected, because a new connection for each check would cost the server CPU time."""

    def __init__(self, process: subprocess.Popen[str]) -> None:
        self.process = process
        self.run("; ".join(f"SET {setting}" for setting in PSQL_SETTINGS))
        self.backend: int = self.number("SELECT pg_backend_pid()")

    def run(self, sql: str) -> list[str]:
        assert self.process.stdin and self.process.stdout
        print(f"{sql};\n\\echo END", file=self.process.stdin, flush=True)
        lines: list[str] = []
        while (line := self.process.stdout.readline()) != "END\n":
            if not line:
                raise RuntimeError(f"psql has failed at: {sql}")
            lines.append(line.rstrip())
        return lines

    def number(self, sql: str | None) -> int:
        return int(self.run(sql)[0]) if sql else 0


@contextlib.contextmanager
def psql(url: str) -> Iterator[Psql]:
    command = ["psql", "-XAtq", "-v", "ON_ERROR_STOP=1", url]
    with running(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        yield Psql(process)


@dataclass(frozen=True)
class Replica:
    pid: int
    port: int


@dataclass(frozen=True)
class Side:
    """A running application or peer, with a connection to its database."""

    name: str
    replicas: list[Replica]
    sql: Psql

    def cpu_seconds(self) -> float:
        return sum(exact_cpu_seconds(replica.pid) for replica in self.replicas)


class Bench:
    """The PostgreSQL server, the programs and the tokens that all rows share. They last as long as `stack`."""

    def __init__(self, arguments: argparse.Namespace, stack: contextlib.ExitStack) -> None:
        self.arguments = arguments
        self.directory = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        self.peer: str = build_go("Programs/features/gofeatures")
        self.generator: str = build_go("Programs/features/featureload")
        subprocess.run([self.generator, "-mode", "keys"], cwd=self.directory, check=True)
        new_database = stack.enter_context(postgres(" ".join(f"--{setting}" for setting in SERVER_SETTINGS)))
        self.direct_url: str = new_database()
        self.delayed_url: str = stack.enter_context(delayed(self.direct_url, arguments.latency))
        self.postmaster: int = postmaster(self.direct_url)
        self.admin: Psql = stack.enter_context(psql(self.direct_url))
        self.admin.run("CREATE EXTENSION pg_stat_statements; CREATE TABLE probe (id int)")

    def probe_ms(self, sql: str) -> str:
        """Returns the average time of a statement for one client, with the added latency."""
        output = quietly("pgbench", "-n", "-M", "prepared", "-t", "300", "-f", "-", self.delayed_url, input=sql)
        return output.split("latency average = ")[1].split()[0]

    def database_cpu(self, own: Psql) -> float:
        """Returns the CPU seconds of the server and its children, ended ones included, without those of the checks."""
        process = Path(f"/proc/{self.postmaster}")
        # If a child ends between the reads, they are repeated.
        while True:
            children = (process / f"task/{self.postmaster}/children").read_text()
            ended = sum(map(int, (process / "stat").read_text().rpartition(")")[2].split()[13:15])) / TICK
            members = {self.postmaster, *map(int, children.split())} - {own.backend, self.admin.backend}
            with contextlib.suppress(OSError):
                return ended + sum(map(exact_cpu_seconds, members))

    def invocation(self, name: str, row: Row, port: int, data: str) -> tuple[list[object], dict[str, str]]:
        """Returns the command and the variables of a side."""
        url = with_database(self.delayed_url, "bench")
        keys = str(self.directory / "keys.json")
        has_middleware = "-middleware" in row.options
        if name == "dbos":
            return [sys.executable, f"{HERE}/Programs/features/on_dbos.py", port, url], {"PYTHONPATH": DBOS_PACKAGES}
        if name == "go":
            return [self.peer, "-listen", f"127.0.0.1:{port}", "-keys", keys, f"-middleware={has_middleware}",
                    "-database", f"{url}&pool_max_conns={self.arguments.pool}"], {}
        variables = {
            "PORT": str(port), "DATABASE_URL": url, "APUS_DATA": data,
            "APUS_JWT_ISSUER": "https://login.invalid", "APUS_JWKS": keys,
        }
        if has_middleware:
            variables["FEATURES_MIDDLEWARE"] = "1"
        if row.variant:
            variables["FEATURES_VARIANT"] = row.variant
        return [self.arguments.application, "run"], variables | dict(self.arguments.set)

    @contextlib.contextmanager
    def replica(self, name: str, row: Row, log: Path, *arguments: str) -> Iterator[Replica]:
        """Starts one process of a side on a new data directory, and waits until it is ready."""
        port = free_port()
        # Any other variable could replace a default of the application.
        inherited = {key: os.environ[key] for key in ("PATH", "LD_LIBRARY_PATH") if key in os.environ}
        with tempfile.TemporaryDirectory() as data, log.open("a") as output:
            command, variables = self.invocation(name, row, port, data)
            with running([*command, *arguments], cwd=data, env=inherited | variables, stdout=output, stderr=output) as server:
                threading.Thread(target=limit_memory, args=[server], daemon=True).start()
                wait_until(lambda: is_ready(server, port), "it is not ready", MAX_WAIT_SECONDS, POLL_SECONDS)
                yield Replica(server.pid, port)

    def start_replicas(self, name: str, row: Row, log: Path, stack: contextlib.ExitStack) -> list[Replica]:
        """Returns the processes of a side, of which the first gets the requests. They last as long as `stack`."""
        def start(*arguments: str) -> Replica:
            return stack.enter_context(self.replica(name, row, log, *arguments))

        if row.variant != "peer":
            return [start() for _ in range(row.replicas)]
        if name == "go":
            prices = start()
            return [start("-prices", f"http://127.0.0.1:{prices.port}"), prices]
        prices = start("prices")
        return [start("checkout"), prices]

    @contextlib.contextmanager
    def serving(self, name: str, row: Row) -> Iterator[Side]:
        """Starts the replicas of a side on a new database."""
        self.admin.run("DROP DATABASE IF EXISTS bench WITH (FORCE); CREATE DATABASE bench")
        log = self.directory / "server.log"
        log.write_text("")
        try:
            with contextlib.ExitStack() as stack:
                replicas = self.start_replicas(name, row, log, stack)
                sql = stack.enter_context(psql(with_database(self.direct_url, "bench")))
                if name != "dbos" and not row.variant:
                    sql.run(SEED + "VACUUM ANALYZE items, accounts")
                yield Side(name, replicas, sql)
        except RuntimeError as error:
            raise RuntimeError(f"{name}: {error}\n{log.read_text()[-2000:]}") from error

    @contextlib.contextmanager
    def metering(self, side: Side) -> Iterator[Measurement]:
        """Yields a measurement, which has the costs of the body once that has ended."""
        self.admin.run("SELECT pg_stat_statements_reset()")
        used = Measurement()
        start = time.monotonic()
        application_before = side.cpu_seconds()
        database_before = self.database_cpu(side.sql)
        yield used
        used.seconds = time.monotonic() - start
        used.application_cpu = side.cpu_seconds() - application_before
        used.database_cpu = self.database_cpu(side.sql) - database_before
        used.statements = self.admin.number("SELECT coalesce(sum(calls), 0) FROM pg_stat_statements")
        used.resident_mib = sum(resident_kib(replica.pid) for replica in side.replicas) / 1024
        used.connections = self.admin.number(
            "SELECT count(*) - 1 FROM pg_stat_activity WHERE datname = 'bench' AND backend_type = 'client backend'")

    def load(self, side: Side, row: Row, seconds: float) -> Measurement:
        """Sends requests for so many seconds. The measured time ends when all their work is stored."""
        ended, stored = effects(row.operation, side.name)
        ended_before = side.sql.number(ended)
        stored_before = side.sql.number(stored)
        command = [self.generator, "-to", f"127.0.0.1:{side.replicas[0].port}",
                   "-streams", f"127.0.0.1:{side.replicas[-1].port}", "-operation", row.operation, "-mode", row.mode,
                   "-clients", row.clients, "-for", f"{seconds}s", "-seed", self.arguments.seed, *row.options]
        with running(command, cwd=self.directory, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as generator:
            assert generator.stdout
            if not generator.stdout.readline():
                raise RuntimeError("the load generator could not connect")
            with self.metering(side) as used:
                output = generator.communicate("\n")[0]
                if generator.returncode:
                    raise RuntimeError("the load generator has failed")
                result = json.loads(output)
                used.operations = result["operations"]
                used.micros = result["micros"]
                if ended:
                    wait_until(lambda: side.sql.number(ended) - ended_before >= used.operations,
                               "the work has not ended", MAX_WAIT_SECONDS, POLL_SECONDS)
        if stored and (count := side.sql.number(stored) - stored_before) != used.operations:
            raise RuntimeError(f"{used.operations} operations were acknowledged, and {count} are stored")
        return used

    def measure(self, side_name: str, row_name: str) -> Measurement:
        row = ROWS[row_name]
        with self.serving(side_name, row) as side:
            if row_name == "idle":
                time.sleep(SETTLE_SECONDS)
                with self.metering(side) as used:
                    time.sleep(IDLE_SECONDS)
            else:
                self.warm_up(side, row)
                used = self.load(side, row, self.arguments.seconds)
            if self.arguments.statements:
                self.print_statements(f"{row_name}, {side_name}", used.operations or IDLE_SECONDS)
            return used

    def warm_up(self, side: Side, row: Row) -> None:
        # The load generator warms up a stream by itself.
        if row.mode != "stream":
            self.load(side, row, WARM_UP_SECONDS)
        # With the statistics of a few rows, the server would plan scans of whole tables.
        if not row.compares_latency:
            tables = side.sql.run("SELECT relid::regclass FROM pg_stat_user_tables WHERE pg_relation_size(relid) > 0")
            for table in tables:
                side.sql.run(f"ANALYZE {table}")

    def print_statements(self, title: str, operations: int) -> None:
        lines = self.admin.run(f"""
            SELECT format('%8s %8s  %s', round(calls::numeric / {operations}, 3),
                round(total_exec_time::numeric * 1000 / {operations}, 1),
                left(regexp_replace(query, '\\s+', ' ', 'g'), 150))
            FROM pg_stat_statements ORDER BY calls DESC LIMIT 40""")
        print(f"{title}: calls and µs of execution for each operation", *lines, sep="\n", file=sys.stderr)
