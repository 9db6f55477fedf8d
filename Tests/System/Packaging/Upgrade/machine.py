"""Three members of the control plane and their clients, on the loopback interface of the lab."""

import subprocess
import urllib.request
from pathlib import Path

from network import Network
from rollout import Release, Rollout
from sites import Site
from support import CUSTOMERS, PATIENCE_SECONDS, eventually, request

HOST: str = "127.0.0.1"


class Machine(Site):
    def __init__(self, directory: Path, network: Network) -> None:
        super().__init__(CUSTOMERS, directory, network, nodes=1, members=3, library="")
        self.commands = {member: self.commands[member] for member in self.members}
        self.endpoints: str = endpoints_of(self)
        self.start()
        eventually(lambda: is_healthy(self, "apus"), "the control plane is healthy")

    def log(self, process: str) -> Path:
        return self.logs / f"{process}.log"

    def add(self, name: str, *command: object) -> None:
        self.commands[name] = list(command)
        self.start()


def endpoints_of(site: Site) -> str:
    return ",".join(f"http://{HOST}:{port}" for port in site.members.values())


def is_healthy(site: Site, apus: Path | str) -> bool:
    command = [apus, "ctl", "endpoint", "health", "--cluster", "--endpoints", endpoints_of(site)]
    with site.network.inside(site.name):
        return subprocess.run(command, capture_output=True, timeout=PATIENCE_SECONDS, check=False).returncode == 0


def restart_members(rollout: Rollout, site: Site, release: Release) -> None:
    for member in site.members:
        rollout.restart(site, member, release, lambda: is_healthy(site, release.apus))


def is_ready(port: int, host: str = HOST) -> bool:
    return request(host, "GET", "/readyz", port=port).status == 200


def fetch(port: int, path: str, body: bytes | None = None) -> str:
    """Returns the text of a successful response, and otherwise raises."""
    with urllib.request.urlopen(f"http://{HOST}:{port}{path}", body, timeout=PATIENCE_SECONDS) as response:
        return response.read().decode()
