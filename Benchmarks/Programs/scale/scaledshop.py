"""Runs a shop of several processes and PostgreSQL servers. Each process has its own data directory, as on separate hosts."""

import contextlib
import json
import os
import re
import subprocess
import sys
import tempfile
import time
import urllib.error
import urllib.request
from collections.abc import Callable, Iterator
from pathlib import Path

import Programs.orders.run as orders
from Data.sql.run import postgres
from Support.programs import free_port, serving

PRODUCT = "sky-notebook"
STOCK = 100_000_000
TIMEOUT_SECONDS = 120
HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))
# The user's variables might name a database that is in use.
SETTINGS: tuple[str, ...] = ("SHOP_", "APUS_", "DATABASE_URL", "BROKER_URL", "SMTP_URL")
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith(SETTINGS)}
ENVIRONMENT["APUS_METRICS_TOKEN"] = orders.METRICS_TOKEN
ENVIRONMENT["APUS_SECRET"] = orders.SECRET


def wait_for(what: str, condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while not condition():
        if time.monotonic() > deadline:
            sys.exit(f"timed out waiting for {what}")
        time.sleep(0.2)


def output_of(*command: str) -> str:
    result = subprocess.run(command, capture_output=True, text=True, env=ENVIRONMENT, timeout=TIMEOUT_SECONDS, check=False)
    if result.returncode:
        sys.exit(f"{' '.join(command)} ended with status {result.returncode}:\n{result.stdout}{result.stderr}")
    return result.stdout


class ScaledShop:
    """Processes and partitions are numbered from 1."""

    def __init__(self, programs: Path, directory: Path, servers: list[str], endpoint: str, control_plane: int) -> None:
        self.program: str = str(programs / "shop")
        self.apus: str = str(programs / "apus")
        self.directory: Path = directory
        self.servers: list[str] = servers
        self.endpoint: str = endpoint
        self.control_plane: int = control_plane
        self.port: int = free_port()
        self.url: str = f"http://127.0.0.1:{self.port}"
        self.dashboard: str = ""
        self.processes: dict[int, subprocess.Popen[bytes]] = {}

    def data_flags(self, number: int) -> list[str]:
        return ["--data", f"{self.directory}/{number}", "--keys", f"{self.directory}/keys", "--database", self.servers[0]]

    def log(self, number: int) -> str:
        return (self.directory / f"{number}.log").read_text(errors="replace")

    def start(self, parts: str, has_control_plane: bool = True) -> int:
        """Starts the next process, and returns its process ID when it is ready."""
        number = len(self.processes) + 1
        command = [self.program, "run", *self.data_flags(number), "--number", str(number), "--only", parts,
                   "--port", str(self.port), *(["--endpoints", self.endpoint] if has_control_plane else [])]
        with open(self.directory / f"{number}.log", "wb") as log:
            process = subprocess.Popen(command, stdout=log, stderr=log, env=ENVIRONMENT)
        self.processes[number] = process
        wait_for(f"process {number}", lambda: process.poll() is not None or bool(re.search("shop is (open|running)", self.log(number))))
        if process.returncode is not None:
            sys.exit(f"process {number} did not start")
        if match := re.search(r"dashboard-\d+ +(http\S+)", self.log(number)):
            self.dashboard = match[1]
        return process.pid

    def command(self, *arguments: str) -> None:
        output_of(self.program, *arguments, *self.data_flags(1))

    def add_partitions(self, servers: list[str]) -> None:
        if servers:
            self.command("reshard", *(word for server in servers for word in ("--add", server)))

    def entries(self, prefix: str) -> str:
        return output_of(self.apus, "ctl", "get", "--prefix", prefix, "--endpoints", self.endpoint)

    def owners(self) -> dict[int, int]:
        """Returns the process of each partition that is served."""
        leases = re.findall(r"(\d+)\nshop-(\d+)", self.entries("apus/partitions/shop/owners/"))
        registry = self.entries("apus/services/order/")
        return {int(partition): int(owner) for partition, owner in leases if f"/order-{owner}-p{partition}\n" in registry}

    def prepare(self, partitions: int) -> None:
        """Waits until each partition has a process of its own, makes sign-ups cheap, and fills the stock."""
        wait_for(f"{partitions} owners", lambda: len(set(self.owners().values())) == partitions)
        orders.change(self, "user/scrypt_log2_n", 10)
        orders.change(self, "user/scrypt_p", 1)
        wait_for("the restock", self.restock)

    def restock(self) -> bool:
        """Returns False while a partition is unavailable."""
        request = urllib.request.Request(f"{self.dashboard}/internal/stock/{PRODUCT}", json.dumps({"available": STOCK}).encode(),
                                         orders.OPERATOR_HEADERS, method="PUT")
        try:
            HTTP.open(request, timeout=TIMEOUT_SECONDS).close()
        except urllib.error.HTTPError as error:
            if error.code not in (502, 503, 504):
                raise
            return False
        return True

    def metric(self, name: str) -> list[tuple[str, float]]:
        """Returns the labels and the value of each series in all processes."""
        series = []
        for number in self.processes:
            address = re.findall(r"(?:user|dashboard)-\d+ +(http\S+)", self.log(number))[0]
            series += re.findall(rf"(?m)^{name}(\{{.*\}})? (\S+)", orders.read_metrics(address))
        return [(labels, float(value)) for labels, value in series]

    def buyers(self, partition: int) -> int:
        """Counts the buyers of a partition that has a server of its own."""
        schema = "shop_order" if partition == 1 else f"shop_order_p{partition}"
        return int(output_of("psql", "-XAtc", f"SELECT COUNT(DISTINCT user_id) FROM {schema}.orders", self.servers[partition - 1]))

    def wait_for_mails(self, count: int) -> float:
        """Returns the time of day at which the last of so many mails was written."""
        spools = list(self.directory.glob("*/mail"))
        wait_for(f"{count} mails", lambda: len({name for spool in spools for name in os.listdir(spool) if name.endswith(".eml")}) >= count)
        return max(spool.stat().st_mtime for spool in spools)


@contextlib.contextmanager
def scaled_shop(programs: Path, servers: int, options: str = "") -> Iterator[ScaledShop]:
    """Yields a shop without processes, and audits it at the end. A failure prints the logs. `options` are those of PostgreSQL."""
    with contextlib.ExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        # Every process also connects to the first server, for the catalog and the unpartitioned services.
        urls = [stack.enter_context(postgres(f"-c max_connections=300 {options}"))() for _ in range(servers)]
        port = free_port()
        endpoint = f"http://127.0.0.1:{port}"
        node = stack.enter_context(serving([programs / "apus", "server", "--data-dir", directory / "node", "--listen-client-urls", endpoint,
                                            "--advertise-client-urls", endpoint, "--listen-peer-urls", f"http://127.0.0.1:{free_port()}"], port))
        shop = ScaledShop(programs, directory, urls, endpoint, node.pid)
        try:
            yield shop
            for process in shop.processes.values():
                process.terminate()
            if any(process.wait(TIMEOUT_SECONDS) for process in shop.processes.values()):
                sys.exit("a process of the shop has failed")
            shop.command("audit")
        except (Exception, SystemExit):
            for number in shop.processes:
                print(f"== process {number}\n{shop.log(number)[-4000:]}", file=sys.stderr)
            raise
        finally:
            for process in shop.processes.values():
                process.kill()
                process.wait()
