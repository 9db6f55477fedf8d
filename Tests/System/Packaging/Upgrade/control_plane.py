"""Upgrades three members of the control plane under puts, transactions, leases and watches, goes back, and upgrades again."""

import functools
import re
from collections.abc import Callable
from pathlib import Path

from load import Load
from machine import Machine, fetch, is_healthy
from network import Network
from rollout import Release, Rollout
from sites import run
from store import SHORT_TTL_SECONDS, Store, call, encoded
from support import check, eventually, say

# More than twice `RaftOptions.trailingBytes`, so that a follower trims its log.
BALLAST_MIB: int = 12
# A transaction whose comparison fails fills the log, and leaves the keys and the revision as they are.
BALLAST: dict[str, object] = {"compare": [{"key": encoded("absent"), "target": "VERSION", "version": 1}],
                              "success": [{"request_put": {"key": encoded("ballast"), "value": encoded("x" * 2**20)}}]}


def restored_snapshots(port: int) -> float:
    return sum(map(float, re.findall(r"(?m)^apus_raft_snapshots_restored_total\S* (\S+)", fetch(port, "/metrics"))))


def lead(machine: Machine, member: str, release: Release) -> None:
    def has_moved() -> bool:
        run(release.apus, "ctl", "move-leader", f"{identifier:x}", "--endpoints", machine.endpoints, statuses=(0, 1))
        return machine.leader() == member

    identifier = int(eventually(lambda: call(machine.members[member], "maintenance/status", {"": 0}), "a status")["header"]["member_id"])
    eventually(has_moved, f"{member} becomes the leader")


def roll(rollout: Rollout, machine: Machine, release: Release) -> None:
    """The first member catches up from a snapshot of the other version, the second stops as the leader, and both versions lead in each mix."""
    def restart(member: str, while_down: Callable[[], None] = lambda: None) -> None:
        rollout.restart(machine, member, release, lambda: is_healthy(machine, release.apus), while_down)

    def outrun() -> None:
        for _ in range(BALLAST_MIB):
            eventually(lambda: call(machine.members[third], "kv/txn", BALLAST), "a large transaction")
        # A leader keeps the entries that a member lacks, and a follower does not.
        lead(machine, second, release)

    def lead_in_turn(*members: str) -> None:
        for member in members:
            lead(machine, member, release)
            rollout.await_progress()

    first, second, third = machine.members
    lead_in_turn(third)
    restart(first, outrun)
    check(restored_snapshots(machine.members[first]), f"{first} has caught up without a snapshot")
    lead_in_turn(first, second)
    restart(second)
    lead_in_turn(third, second)
    restart(third)


def upgrade(rollout: Rollout, directory: Path, network: Network) -> None:
    machine = Machine(directory, network)
    store = Store(list(machine.members.values()))
    for member, port in machine.members.items():
        rollout.add(Load(f"puts on {member}", functools.partial(lambda port, number: store.put(port, f"put/{port}/{number}"), port), 0.03))
    rollout.add(Load("transactions", store.increment, 0.03))
    rollout.add(Load("leases", store.use_leases))
    eventually(lambda: store.put_leased(store.ports[0], "abandoned", SHORT_TTL_SECONDS), "a lease")
    del store.written[encoded("abandoned")]
    rollout.await_progress()

    roll(rollout, machine, rollout.new)
    say("going back")
    roll(rollout, machine, rollout.old)
    say("upgrading again")
    roll(rollout, machine, rollout.new)

    # This also shows that the renewed lease has outlived its time to live.
    eventually(lambda: encoded("abandoned") not in store.read(store.ports[0])[1], "a lease expires that nobody renews", pause=1)
    rollout.stop_loads()
    for watcher in store.watchers:
        store.verify(watcher)
    say(f"every member has all {len(store.written)} acknowledged keys at their revisions, and none of {len(store.revoked)} revoked ones")
    say(f"the watch of every member has all {store.watchers[0].revision - 1} revisions")
