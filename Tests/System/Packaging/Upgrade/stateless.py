"""Three replicas of the tutorial's application on three hosts, whose only server is PostgreSQL, and which keep nothing on disk."""

import base64
import functools
import itertools
import os
import subprocess
import tempfile
import time
from pathlib import Path

from load import Load
from machine import is_ready
from network import Network
from postgres import Postgres
from rollout import Rollout
from sites import run
from support import CUSTOMERS, NAMES, PORT, Answer, address, check, eventually, now, request, say, side_by_side
from tickets import verify_bookings

URL: str = f"postgres://tickets@{address(CUSTOMERS)}:5432/postgres"
BUYERS: int = 9
SETTING_SECONDS: float = 1
# One way, as in a data centre.
DELAY_SECONDS: float = 0.0005


class Replicas:
    def __init__(self, rollout: Rollout, directory: Path, network: Network) -> None:
        self.rollout: Rollout = rollout
        self.directory: Path = directory
        self.network: Network = network
        self.postgres: Postgres = Postgres(directory, also_on=address(CUSTOMERS))
        self.postgres.execute("CREATE ROLE tickets LOGIN CONNECTION LIMIT 20; GRANT CREATE ON DATABASE postgres TO tickets")
        self.variables: dict[str, str] = {"DATABASE_URL": URL, "APUS_DEV_TOKENS": "1", "APUS_DEV_KEY": base64.b64encode(os.urandom(32)).decode()}
        self.processes: dict[str, subprocess.Popen[bytes]] = {}
        self.booked: set[str] = set()
        self.connect()
        self.start(*NAMES)
        self.token: str = self.command("tickets", "token", "ada").strip()
        for buyer in range(BUYERS):
            rollout.add(Load(f"buyer {buyer}", functools.partial(self.buy, buyer), interval=0.05))
        rollout.await_progress()

    def connect(self) -> None:
        self.network.shape([CUSTOMERS, *NAMES], [CUSTOMERS, *NAMES], DELAY_SECONDS)

    def command(self, program: str, *words: str) -> str:
        return run(self.rollout.new.programs / program, *words, env=self.variables, cwd=tempfile.mkdtemp())

    def start(self, *names: str) -> None:
        """Starts replicas together, each in a new empty directory, and waits until they are ready."""
        for name in names:
            variables: dict[str, str] = self.variables | {"APUS_HOST": address(name), "APUS_INTERNAL_HOST": address(name)}
            with self.network.inside(name), open(self.directory / f"logs/{name}.log", "ab") as log:
                self.processes[name] = subprocess.Popen(
                    [self.rollout.new.programs / "tickets", "run"], env=variables, cwd=tempfile.mkdtemp(), stdin=subprocess.DEVNULL,
                    stdout=log, stderr=log)
        self.await_readiness()

    def kill(self, *names: str) -> None:
        for name in names:
            process: subprocess.Popen[bytes] = self.processes.pop(name)
            process.kill()
            process.wait()
            self.rollout.restarts += 1

    def await_readiness(self) -> None:
        def are_ready() -> bool:
            for name, process in self.processes.items():
                check(process.poll() is None, f"{name} has ended with status {process.returncode}")
            return all(is_ready(PORT, address(name)) for name in self.processes)

        eventually(are_ready, "all replicas are ready")

    def book(self, name: str, seat: str) -> Answer:
        response: Answer = request(address(name), "PUT", f"/bookings/{seat}", {"seat": seat}, self.token)
        if response.status == 200:
            check(response.body["phase"] in ("running", "succeeded"), f"booking {seat} at {name}: {response}")
            self.booked.add(seat)
        return response

    def buy(self, buyer: int, number: int) -> bool:
        """Repeats a request that has failed at the next replica, as a client behind a load balancer does."""
        for name in itertools.islice(itertools.cycle(NAMES), buyer + number, buyer + number + len(NAMES)):
            response: Answer = self.book(name, f"A{number}-{buyer}")
            if response.status == 200:
                return True
            check(response.status == 0 or response.status >= 502, f"a booking at {name}: {response}")
        return False

    def work(self, event: str) -> None:
        for _ in range(5):
            self.rollout.await_progress()
        say(f"{event}; {len(self.booked)} acknowledged")

    def check_setting(self, label: str) -> None:
        """Lowers the limit on prices below that of a VIP seat, and raises it again."""
        def delay(name: str, status: int, began: float) -> float:
            # The time of the last request that still saw the old value.
            last: float = began
            for number in itertools.count():
                sent: float = now()
                if self.book(name, f"VIP-{label}-{name}-{status}-{number}").status == status:
                    break
                last = sent
                check(last - began <= SETTING_SECONDS, f"the setting has not reached {name} in {SETTING_SECONDS} s")
                time.sleep(0.01)
            return last - began

        for cents, status in (20_000, 200), (10_000, 409):
            self.command("apus", "ctl", "config", "set", "bookings", "maxCents", str(cents))
            delays: list[float] = side_by_side(functools.partial(delay, status=status, began=now()), NAMES)
            say(f"maxCents {cents} has reached all replicas, {max(delays):.2f} s after the command")

    def session_statuses(self, token: str) -> list[int]:
        """Asks a component other than the one that has the sessions."""
        return [request(address(name), "GET", "/mails", token=token).status for name in NAMES]

    def log_in(self) -> str:
        token: str = eventually(lambda: request(address(NAMES[0]), "POST", "/login").body.get("access_token"), "a login")
        eventually(lambda: self.session_statuses(token) == [200] * len(NAMES), lambda: f"a session works: {self.session_statuses(token)}")
        return token

    def log_out(self) -> str:
        """Returns the token of a session that began at one replica, and has ended at another."""
        token: str = self.log_in()
        response: Answer = request(address(NAMES[1]), "POST", "/auth/logout", token=token)
        check(response.status == 204, f"the logout: {response}")
        statuses: list[int] = self.session_statuses(token)
        check(statuses == [401] * len(NAMES), f"after a logout, the replicas respond with {statuses}")
        return token


def survive(rollout: Rollout, directory: Path, network: Network) -> None:
    replicas: Replicas = Replicas(rollout, directory, network)
    replicas.check_setting("first")
    living, ended = replicas.log_in(), replicas.log_out()

    for name in NAMES:
        replicas.kill(name)
        replicas.work(f"{name} is killed")
        replicas.start(name)
        replicas.work(f"{name} is back")
    for mode in "fast", "immediate":
        replicas.postgres.restart(mode)
        replicas.await_readiness()
        replicas.work(f"PostgreSQL has restarted after a shutdown in mode {mode}")

    # The server does not learn that the connections of a lost host have ended, so their locks and slots remain.
    network.cut(NAMES[0], [CUSTOMERS, *NAMES[1:]])
    replicas.kill(NAMES[0])
    replicas.work(f"the host of {NAMES[0]} is lost")
    replicas.connect()
    replicas.start(NAMES[0])

    replicas.kill(*NAMES)
    replicas.postgres.restart("immediate")
    replicas.start(*NAMES)
    replicas.work("everything was killed, and is back")

    replicas.check_setting("last")
    replicas.log_out()
    for token, status in (living, 200), (ended, 401):
        statuses: list[int] = replicas.session_statuses(token)
        check(statuses == [status] * len(NAMES), f"a session from before the restarts gets {statuses} instead of {status}")
    say("a logout holds on all replicas, also after the restarts")

    rollout.stop_loads()
    verify_bookings(replicas.booked, lambda component, query: replicas.postgres.rows(f"tickets_{component}", query))
    replicas.await_readiness()
