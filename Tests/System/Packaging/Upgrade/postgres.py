"""A PostgreSQL server in the lab, which ends with the lab's namespaces."""

import json
import shutil
import signal
import subprocess
import time
from pathlib import Path

from machine import HOST
from sites import run
from support import PATIENCE_SECONDS, Failure, eventually

URL: str = f"postgres://postgres@{HOST}:5432/postgres"
# Each of the shop's 12 processes has a pool for each of its databases.
MAX_CONNECTIONS: int = 500
SHUTDOWN_SIGNALS: dict[str, signal.Signals] = {"fast": signal.SIGINT, "immediate": signal.SIGQUIT}
# Longer than the leases of instances and the claims of sagas.
DOWNTIME_SECONDS: int = 12


class Postgres:
    def __init__(self, directory: Path, also_on: str | None = None) -> None:
        """Listens on the loopback interface, and for the lab's other hosts on the address `also_on`."""
        initdb = shutil.which("initdb") or max(Path("/usr/lib/postgresql").glob("*/bin/initdb"), default=None)
        if not initdb:
            raise Failure("there is no PostgreSQL: run `scripts/prepare test`")
        self.programs: Path = Path(initdb).resolve().parent
        data = directory / "postgres"
        data.mkdir()
        # PostgreSQL does not run as root.
        shutil.chown(data, "nobody")
        run(self.programs / "initdb", "-D", ".", "-U", "postgres", "-A", "trust", "-E", "UTF8", "-N", cwd=data, user="nobody")
        with open(data / "pg_hba.conf", "a") as rules:
            rules.write("host all all samenet trust\n")
        self.directory: Path = directory
        self.addresses: str = ",".join(filter(None, [HOST, also_on]))
        self.process: subprocess.Popen[bytes] = self.start()

    def start(self) -> subprocess.Popen[bytes]:
        with open(self.directory / "logs/postgres.log", "ab") as log:
            process: subprocess.Popen[bytes] = subprocess.Popen(
                [self.programs / "postgres", "-D", ".", "-h", self.addresses, "-k", "", "-N", str(MAX_CONNECTIONS)],
                cwd=self.directory / "postgres", user="nobody", stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        eventually(lambda: "accepting" in run(self.programs / "pg_isready", "-d", URL, statuses=range(3)), "PostgreSQL is ready")
        return process

    def restart(self, mode: str) -> None:
        """Stops the server in one of pg_ctl's modes, and starts it again after DOWNTIME_SECONDS."""
        self.process.send_signal(SHUTDOWN_SIGNALS[mode])
        self.process.wait(PATIENCE_SECONDS)
        time.sleep(DOWNTIME_SECONDS)
        self.process = self.start()

    def execute(self, statements: str) -> None:
        run(self.programs / "psql", "-Xq", "-d", URL, "-c", statements)

    def rows(self, schema: str, query: str) -> list[tuple[str, ...]]:
        text = run(self.programs / "psql", "-XqAt", "-d", URL, "-c", f"SET search_path = {schema}",
                   "-c", f"SELECT coalesce(json_agg(found), '[]') FROM ({query}) AS found")
        return [tuple(row.values()) for row in json.loads(text)]
