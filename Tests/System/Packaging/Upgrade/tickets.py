"""Takes two replicas of the tutorial's application to another version and back, while users book seats."""

import contextlib
import functools
import sqlite3
from collections.abc import Callable
from pathlib import Path

from load import Load
from machine import HOST, Machine, is_ready, restart_members
from network import Network
from postgres import URL, Postgres
from rollout import Release, Rollout
from sites import run
from support import check, eventually, request, say

PORTS: dict[str, int] = {"tickets-1": 8081, "tickets-2": 8082}
# Returns the rows of a query in the database of a component.
Rows = Callable[[str, str], list[tuple[str, ...]]]


class Replicas(Machine):
    def __init__(self, rollout: Rollout, directory: Path, network: Network, on_postgres: bool) -> None:
        super().__init__(directory, network)
        self.rollout: Rollout = rollout
        self.postgres: Postgres | None = Postgres(directory) if on_postgres else None
        self.environment |= {"APUS_DATA": str(self.folder / "data"), "APUS_ENDPOINTS": self.endpoints}
        if on_postgres:
            self.environment["DATABASE_URL"] = URL
        # The replicas that get requests, as behind a load balancer, with their releases.
        self.serving: dict[str, Release] = dict.fromkeys(PORTS, rollout.old)
        # The release that has acknowledged the booking of each seat.
        self.booked: dict[str, Release] = {}
        for number, (name, port) in enumerate(PORTS.items(), 1):
            self.variables[name] = {"PORT": str(port), "APUS_INSTANCE": str(number)}
            self.add(name, "tickets", "run")
            eventually(lambda port=port: self.check_alive() or is_ready(port), f"{name} is ready")
        for user, name in zip(["ada", "grace"], PORTS, strict=True):
            token = run("tickets", "token", user, env=self.environment).strip()
            rollout.add(Load(f"bookings of {user}", functools.partial(self.book, user, token, name)))
        rollout.await_progress()

    def book(self, user: str, token: str, preferred: str, number: int) -> bool:
        serving = self.serving
        name = preferred if preferred in serving else next(iter(serving))
        # Version 2 of the tutorial's application gives the seats in row P its new enum case.
        seat = f"{'P' if number % 3 == 0 else 'A'}{number}-{user}"
        response = request(HOST, "PUT", f"/bookings/{seat}", {"seat": seat}, token, port=PORTS[name])
        if response.status == 0 or response.status >= 502:
            return False
        check(response.status == 200 and response.body["phase"] in ("running", "succeeded"), f"booking {seat} at {name}: {response}")
        self.booked[seat] = serving[name]
        return True

    def withdraw(self, name: str) -> None:
        self.serving = {other: release for other, release in self.serving.items() if other != name}

    def replace(self, name: str, release: Release) -> None:
        """Stops a replica while it gets requests, unless it was withdrawn, and runs for a while with the next release."""
        self.rollout.restart(self, name, release, functools.partial(is_ready, PORTS[name]), functools.partial(self.withdraw, name))
        self.serving = self.serving | {name: release}
        for _ in range(5):
            self.rollout.await_progress()

    def rows(self, component: str, query: str) -> list[tuple[str, ...]]:
        if self.postgres:
            return self.postgres.rows(f"tickets_{component}", query)
        with contextlib.closing(sqlite3.connect(self.folder / f"data/{component}.db")) as database:
            return database.execute(query).fetchall()

    def verify(self) -> None:
        self.rollout.stop_loads()
        verify_bookings(set(self.booked), self.rows)
        self.check_alive()


def mailed_seats(rows: Rows) -> list[str]:
    return sorted(body.split()[1] for body, in rows("mailer", "SELECT body FROM mails"))


def verify_bookings(acknowledged: set[str], rows: Rows) -> None:
    """Waits until all work has ended, and checks that nothing is lost or done twice."""
    def open_sagas() -> list[tuple[str, ...]]:
        return rows("bookings", "SELECT id, phase, error FROM apus_sagas WHERE ended_at_ms IS NULL")

    eventually(lambda: not open_sagas(), lambda: f"all sagas end: {open_sagas()[:5]}", pause=0.5)
    seats = sorted(seat for seat, in rows("bookings", "SELECT seat FROM bookings"))
    check(acknowledged <= set(seats), f"acknowledged bookings are lost: {sorted(acknowledged - set(seats))}")
    check(sorted(seat for seat, in rows("seats", "SELECT seat FROM holds")) == seats, "the holds differ from the bookings")
    eventually(lambda: mailed_seats(rows) == seats, pause=0.5,
               what=lambda: f"each booking has one mail; these have none: {sorted(set(seats) - set(mailed_seats(rows)))}")
    say(f"all {len(seats)} bookings have a hold and one mail, and no saga is open")


def upgrade(rollout: Rollout, directory: Path, network: Network, on_postgres: bool = False) -> None:
    """Changes the release of Apus under an unchanged application, whose replicas all stop first."""
    replicas = Replicas(rollout, directory, network, on_postgres)
    restart_members(rollout, replicas, rollout.new)
    rollout.expect_rejection(replicas, "tickets", "run", PORT=str(max(PORTS.values()) + 1), APUS_INSTANCE=str(len(PORTS) + 1))
    for release in rollout.new, rollout.old, rollout.new:
        rollout.replace(replicas, {name: functools.partial(is_ready, port) for name, port in PORTS.items()}, release)
    replicas.verify()


def deploy(rollout: Rollout, directory: Path, network: Network, on_postgres: bool = False) -> None:
    """Changes the application between the two versions that versions.py builds, as docs/guides/app/deploying.md describes."""
    def unfinished() -> list[str]:
        noted = {seat for seat, note in replicas.rows("bookings", "SELECT seat, note FROM bookings") if note == f"for {seat}"}
        mailed = set(mailed_seats(replicas.rows))
        return sorted(seat for seat in new_seats if seat not in noted or seat not in mailed)

    replicas = Replicas(rollout, directory, network, on_postgres)
    # The first replica has the event log, so it keeps the new events while it cannot read them.
    replicas.replace("tickets-2", rollout.new)
    # An old replica must be able to restart on the new schema.
    replicas.replace("tickets-1", rollout.old)
    replicas.replace("tickets-1", rollout.new)

    say("going back")
    replicas.replace("tickets-2", rollout.old)
    # Only version 2 can finish what it has begun, so its last replica gets no more requests before it stops.
    replicas.withdraw("tickets-1")
    rollout.await_progress()
    new_seats = [seat for seat, release in list(replicas.booked.items()) if release is rollout.new]
    check(any(seat.startswith("P") for seat in new_seats), "version 2 has published no event with its new case")
    eventually(lambda: not unfinished(), lambda: f"these bookings of version 2 get their note and mail: {unfinished()}", pause=0.5)
    replicas.replace("tickets-1", rollout.old)
    replicas.verify()
    check(not unfinished(), f"these bookings have lost their note: {unfinished()}")
    say(f"all {len(new_seats)} bookings of version 2 have their note")
