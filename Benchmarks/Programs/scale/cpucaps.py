"""Limits the CPU time of a group of processes, including their children."""

import contextlib
import os
import signal
import threading
import time
import uuid
from collections.abc import Iterator
from pathlib import Path

from Support.programs import process_tree, tree_cpu_seconds

PERIOD_SECONDS = 0.02
# The default of Kubernetes. The kernel hands out 5 ms at a time, so a shorter period leaves much of the quota unused.
CGROUP_PERIOD_SECONDS = 0.1


def create_cgroup(cores: float) -> Path | None:
    """Creates a limited cgroup below that of this process, so that the limits of that still apply. Returns None if it cannot."""
    period = round(CGROUP_PERIOD_SECONDS * 1e6)
    quota = round(cores * period)
    for line in Path("/proc/self/cgroup").read_text().splitlines():
        _, controllers, own = line.split(":", 2)
        parent = Path(f"/sys/fs/cgroup/{controllers}{own}")
        if (controllers and "cpu" not in controllers.split(",")) or not (parent / "cgroup.procs").exists():
            continue
        limits = {"cpu.cfs_period_us": f"{period}", "cpu.cfs_quota_us": f"{quota}"} if controllers else {"cpu.max": f"{quota} {period}"}
        group = parent / f"apus-scale-{uuid.uuid4().hex}"
        try:
            group.mkdir()
            for name, value in limits.items():
                (group / name).write_text(value)
            return group
        except OSError:
            if group.exists():
                group.rmdir()
    return None


def has_cgroups(cores: float) -> bool:
    group = create_cgroup(cores)
    if group:
        group.rmdir()
    return group is not None


def members(pids: list[int]) -> Iterator[int]:
    """Yields each process before it lists its children, so that the caller misses none that starts meanwhile."""
    for pid in pids:
        yield pid
        yield from process_tree(pid)[1:]


@contextlib.contextmanager
def by_cgroup(pids: list[int], cores: float) -> Iterator[None]:
    def move(pid: int, target: Path) -> None:
        with contextlib.suppress(ProcessLookupError):
            (target / "cgroup.procs").write_text(str(pid))

    group = create_cgroup(cores)
    if not group:
        raise OSError("cannot create a cgroup")
    try:
        for pid in members(pids):
            move(pid, group)
        yield
    finally:
        while left := (group / "cgroup.procs").read_text().split():
            for pid in map(int, left):
                move(pid, group.parent)
        group.rmdir()


@contextlib.contextmanager
def by_signals(pids: list[int], cores: float) -> Iterator[None]:
    """Stops the processes whenever they have used more than their share."""
    done = threading.Event()

    def send(number: signal.Signals) -> None:
        for pid in members(pids):
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)

    def balance() -> float:
        return cores * time.monotonic() - sum(map(tree_cpu_seconds, pids))

    def throttle() -> None:
        floor = balance()
        while not done.wait(PERIOD_SECONDS):
            now = balance()
            # Idle processes save up no more than the measurement's resolution.
            floor = max(floor, now - PERIOD_SECONDS)
            if now < floor:
                send(signal.SIGSTOP)
                done.wait((floor - now) / cores)
                send(signal.SIGCONT)

    thread = threading.Thread(target=throttle)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()
