"""Builds, starts and measures the programs of a benchmark."""

import contextlib
import glob
import os
import re
import signal
import socket
import statistics
import subprocess
import sys
import time
from collections.abc import Callable

HERE = os.path.abspath(os.path.join(os.path.dirname(__file__), ".."))
ROOT = os.path.dirname(HERE)
CACHE = os.path.join(os.environ.get("XDG_CACHE_HOME", os.path.expanduser("~/.cache")), "apus")
TICK = os.sysconf("SC_CLK_TCK")


def build_go(name):
    program = os.path.join(HERE, ".build", "peers", os.path.basename(name))
    environment = dict(os.environ, GO111MODULE="off", GOPATH="/usr/share/gocode", GOFLAGS="")
    subprocess.run(["go", "build", "-o", program, "."], cwd=os.path.join(HERE, name), env=environment, check=True)
    return program


def build_swift(product, package=ROOT, flags=()):
    options = ["--configuration", "release", "--product", product, *flags]
    build = os.path.join(ROOT, "scripts", "build")
    subprocess.run([build, *options], env=dict(os.environ, APUS_PACKAGE=package, APUS_BENCHMARKS="1"), check=True, stdout=sys.stderr)
    return os.path.join(subprocess.check_output(["swift", "build", *options, "--show-bin-path"], cwd=package, text=True).strip(), product)


def free_port():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return listener.getsockname()[1]


def cpu_seconds(pid):
    """User and system."""
    with open(f"/proc/{pid}/stat", encoding="ascii") as file:
        fields = file.read().rsplit(")", 1)[1].split()
    return (int(fields[11]) + int(fields[12])) / TICK


def resident_kib(pid: int, peak: bool = False) -> int:
    with open(f"/proc/{pid}/status", encoding="ascii") as file:
        return int(re.search(rf"{'VmHWM' if peak else 'VmRSS'}:\s+(\d+)", file.read()).group(1))


def process_tree(pid):
    """Returns a process and its children."""
    members = [pid]
    for path in glob.glob(f"/proc/{pid}/task/*/children"):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError), open(path, encoding="ascii") as file:
            members += map(int, file.read().split())
    return members


def tree_cpu_seconds(pid):
    """Returns the user and system time of a process and its children, ended ones included."""
    ticks = 0
    for member in process_tree(pid):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError), open(f"/proc/{member}/stat", "rb") as file:
            ticks += sum(map(int, file.read().rsplit(b")", 1)[1].split()[11:15]))
    return ticks / TICK


def wait_for_port(port, program):
    for _ in range(1200):
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port)):
            return
        time.sleep(0.05)
    sys.exit(f"{program} does not listen on {port}")


def wait_until(condition: Callable[[], object], failure: str, timeout_seconds: float, interval_seconds: float) -> None:
    """Polls the condition, and raises a RuntimeError if it is still false after the timeout."""
    deadline = time.monotonic() + timeout_seconds
    while not condition():
        if time.monotonic() > deadline:
            raise RuntimeError(f"{failure} after {timeout_seconds} s")
        time.sleep(interval_seconds)


class Server:
    def __init__(self, program, port, arguments=("2",)):
        self.port = port
        self.process = subprocess.Popen(
            [program, "server", str(port), *arguments], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        wait_for_port(port, program)

    def cpu_seconds(self):
        return cpu_seconds(self.process.pid)

    def resident_kib(self):
        return resident_kib(self.process.pid)

    def stop(self):
        self.process.terminate()
        self.process.wait()


@contextlib.contextmanager
def serving(command, port, **environment):
    with subprocess.Popen([str(word) for word in command], env=dict(os.environ, **environment), start_new_session=True,
                          stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as server:
        try:
            wait_for_port(port, command[0])
            yield server
        finally:
            os.killpg(server.pid, signal.SIGKILL)


def run(command, **environment):
    """The last line's figures, and the CPU seconds of the command."""
    before = os.times()
    result = subprocess.run([str(word) for word in command], capture_output=True, text=True, check=False, env=dict(os.environ, **environment))
    after = os.times()
    figures = dict(re.findall(r"(\w+)=(\d+)", result.stdout))
    if result.returncode or "rate" not in figures:
        sys.exit(f"{command}: {result.stdout}{result.stderr}")
    cpu = after.children_user + after.children_system - before.children_user - before.children_system
    return {name: int(value) for name, value in figures.items()}, cpu


def median(rows, name):
    return statistics.median(row[name] for row in rows)


def medians(sides, rounds):
    results = [[side() for side in sides] for _ in range(rounds)]
    return [statistics.median(column) for column in zip(*results)]
