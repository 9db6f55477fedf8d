"""Upgrades a shop with two processes of each service and two gateways, on three members of the control plane, while customers buy."""

import functools
from pathlib import Path
from typing import Any

import verdict
from customers import Customer, Diary
from machine import HOST, Machine, is_ready, restart_members
from network import Network
from postgres import URL, Postgres
from rollout import Rollout
from shoppers import Shoppers
from sites import CHEAP_HASHES, SECRET, run
from support import CUSTOMERS, PATIENCE_SECONDS, PORT, address, check, eventually, request, say

# The components of each kind of process. Callers come first, so that they stop before the services that they call.
ROLES: dict[str, str] = {"gateway": "gateway", "dashboard": "dashboard", "shop": "cart,inventory,payment,order", "mail": "mail", "auth": "auth",
                         "user": "user"}
NUMBERS: list[int] = [1, 2]


class Cluster(Machine):
    def __init__(self, directory: Path, network: Network, flags: tuple[str, ...]) -> None:
        super().__init__(directory, network)
        self.flags: tuple[str, ...] = ("--data", str(self.data), "--endpoints", self.endpoints, *flags)
        self.hosts: list[str] = [address(CUSTOMERS, number) for number in NUMBERS]
        # By process, the port and the host of /readyz.
        self.probes: dict[str, tuple[int, str]] = {}
        for number in NUMBERS:
            for role in list(ROLES)[1:]:
                port = 9000 + 10 * len(self.probes)
                self.add_part(role, number, (port, HOST), "--internal-port", port)
        for number, host in zip(NUMBERS, self.hosts, strict=True):
            self.add_part("gateway", number, (PORT, host), "--host", host, "--port", PORT)
        for name, probe in self.probes.items():
            eventually(lambda probe=probe: self.check_alive() or is_ready(*probe), f"{name} is ready")
        for key, value in CHEAP_HASHES.items():
            self.change_setting(key, value)

    def add_part(self, role: str, number: int, probe: tuple[int, str], *flags: object) -> None:
        self.probes[f"{role}-{number}"] = probe
        self.add(f"{role}-{number}", "shop", "run", "--only", ROLES[role], "--number", number, *self.flags, *flags)

    def dashboard(self, method: str, path: str, body: object = None) -> Any:
        # With --mesh, the dashboard's port needs the operator's token.
        file = self.data / "mesh/operator.token"
        token = file.read_text().strip() if file.exists() else SECRET
        return request(HOST, method, path, body, token, port=self.probes["dashboard-1"][0])

    def upgrade(self, rollout: Rollout) -> None:
        """Restarts the members one at a time, and then all processes of the shop together."""
        restart_members(rollout, self, rollout.new)
        rollout.expect_rejection(self, "shop", "run", "--only", ROLES["shop"], "--number", len(NUMBERS) + 1, *self.flags)
        names = sorted(self.probes, key=lambda name: list(ROLES).index(name.partition("-")[0]))
        rollout.replace(self, {name: functools.partial(is_ready, *self.probes[name]) for name in names}, rollout.new)

    def verify_private_port(self) -> None:
        stranger = request(HOST, "GET", "/internal/settings", port=self.probes["dashboard-1"][0])
        check(stranger.status in (401, 403), f"a request without the secret got {stranger}")
        eventually(lambda: self.dashboard("GET", "/internal/settings").status == 200, "the dashboard admits its operator")

    def stop(self) -> None:
        self.check_alive()
        for name in reversed(self.probes):
            self.processes[name].terminate()
        for name in self.probes:
            status = self.processes.pop(name).wait(PATIENCE_SECONDS)
            check(status == 0, f"{name} stopped with status {status}")


def await_mails(directory: Path, orders: dict[str, dict[str, Any]]) -> None:
    def missing() -> list[str]:
        return sorted(expected - {file.name for file in directory.glob("*.eml") if file.stat().st_size})

    expected = {f"{identifier}.{event}.eml" for identifier, order in orders.items() for event in ("placed", order["status"])}
    eventually(lambda: not missing(), lambda: f"these mails arrive: {missing()}", pause=0.5)
    say(f"all {len(expected)} mails have arrived")


def upgrade(rollout: Rollout, directory: Path, network: Network, flags: tuple[str, ...] = (), on_postgres: bool = False) -> None:
    if on_postgres:
        Postgres(directory)
    # The releases have different variables for the database, but the same flag.
    database: tuple[str, ...] = ("--database", URL) if on_postgres else ()
    cluster, diary = Cluster(directory, network, (*flags, *database)), Diary()
    shoppers = Shoppers(rollout, diary, [cluster])
    for name in "ada", "grace":
        shoppers.add_buyer(Customer(name, diary).sign_up(cluster.hosts[0]))
    rollout.await_progress()
    run(rollout.old.shop, "backup", "--data", cluster.data, *database, "--to", directory / "before-upgrade")

    cluster.upgrade(rollout)
    cluster.verify_private_port()

    rollout.stop_loads()
    shoppers.verify_accounts_and_cart()
    orders = verdict.final_orders(diary, [cluster])
    shoppers.verify_orders(orders)
    cancelled = [order for order in orders.values() if order["status"] != "confirmed" and "0002 was declined" not in order["reason"]]
    check(not cancelled, f"{len(cancelled)} orders with a valid card were cancelled, such as {cancelled[:1]}")
    await_mails(cluster.data / "mail", orders)
    cluster.stop()
    audit = run(rollout.new.shop, "audit", "--data", cluster.data, *database)
    print(audit)
    verdict.judge(diary, orders, audit)
