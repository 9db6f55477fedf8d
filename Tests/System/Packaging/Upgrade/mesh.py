"""Upgrades a strict mesh under requests, and goes back, so that each version of a sidecar meets each version of a peer and an authority."""

import functools
import sys
import urllib.error
from pathlib import Path

from load import Load
from machine import HOST, Machine, fetch, is_ready, restart_members
from network import Network
from rollout import Release, Rollout
from sites import run
from support import check, eventually, request, say

SERVICE: Path = Path(__file__).resolve().parents[2] / "Peers/Sidecar/service.py"
AUTHORITIES: dict[str, int] = {"authority-1": 15012, "authority-2": 15013}
# In the order of the upgrade. Each has a block of ports: for its admin endpoints, for its service or its upstream, and for callers.
SIDECARS: dict[str, int] = {"order-1": 9010, "payment-1": 9020, "payment-2": 9030, "order-2": 9040, "stranger-1": 9050}
CALLERS: list[str] = ["order-1", "order-2"]
CALLEES: list[str] = ["payment-1", "payment-2"]
CERTIFICATE_LIFE: str = "20s"
POLICY: str = """
apiVersion: security.istio.io/v1
kind: AuthorizationPolicy
metadata: {name: payment, namespace: shop}
spec:
  selector: {matchLabels: {app: payment}}
  rules:
  - from: [{source: {principals: [cluster.local/ns/shop/sa/order]}}]
"""


class Mesh(Machine):
    def __init__(self, directory: Path, network: Network, release: Release) -> None:
        super().__init__(directory, network)
        self.restarting: set[str] = set()
        # The callers and callees that have had a successful request since the set was last cleared.
        self.pairs: set[tuple[str, str]] = set()
        keys, policy = self.folder / "keys", self.folder / "policy.yaml"
        policy.write_text(POLICY)
        self.operate(release, "init", "--dir", keys, "--certificate-life", CERTIFICATE_LIFE)
        self.operate(release, "apply", policy)
        self.operate(release, "strict")
        for name, port in AUTHORITIES.items():
            self.add(name, "apus", "mesh", "authority", "--dir", keys, "--listen", f"{HOST}:{port}", "--endpoints", self.endpoints)
        for name, port in SIDECARS.items():
            service, token = f"shop/{name.partition('-')[0]}", self.folder / f"{name}.token"
            token.write_text(self.operate(release, "token", service))
            role = (["--port", port + 1, "--listen", f"{HOST}:{port + 2}", "--", sys.executable, SERVICE, name, HOST, port + 1]
                    if name in CALLEES else ["--upstream", f"payment={port + 1}"])
            self.add(name, "apus", "sidecar", service, "--endpoints", self.endpoints, "--token-file", token, "--dir", self.folder / name,
                     "--authority", ",".join(f"{HOST}:{port}" for port in AUTHORITIES.values()), "--admin", port, "--proxy", 0, *role)
        for name, port in SIDECARS.items():
            eventually(lambda port=port: self.check_alive() or is_ready(port), f"{name} is ready")
        for name in CALLERS:
            eventually(lambda name=name: request(HOST, "GET", "/who", port=SIDECARS[name] + 1).status == 200, f"{name} finds a payment")

    def operate(self, release: Release, *words: object) -> str:
        return run(release.apus, "mesh", *words, "--endpoints", self.endpoints)

    def call(self, caller: str, number: int) -> bool:
        """A request may fail only because the caller's own sidecar is restarting."""
        port, size, was_restarting = SIDECARS[caller] + 1, number % 1000 * 100, caller in self.restarting
        try:
            # A POST is not retried once it has been sent.
            received = fetch(port, "/", bytes(size))
            callee, path, identities = fetch(port, f"/who/{number}").split()
        except OSError as error:
            detail = error.read() if isinstance(error, urllib.error.HTTPError) else ""
            check(was_restarting or caller in self.restarting, f"a request has failed: {error!r} {detail}")
            return False
        check(received == str(size) and path == f"/who/{number}", f"{callee} got {received} of {size} bytes, and {path}")
        check(identities.endswith("URI=spiffe://cluster.local/ns/shop/sa/order"), f"{callee} saw the caller as {identities}")
        self.pairs.add((caller, callee))
        return True

    def verify(self) -> None:
        """Checks the current mix of versions."""
        self.pairs.clear()
        eventually(lambda: len(self.pairs) == len(CALLERS) * len(CALLEES), lambda: f"every caller reaches every callee: {sorted(self.pairs)}")
        for name in CALLEES:
            response = request(HOST, "GET", "/who", port=SIDECARS["stranger-1"] + 1)
            check(response.status == 403, f"a caller that the policy does not allow got {response}")
            response = request(HOST, "GET", "/who", port=SIDECARS[name] + 2)
            check(response.status in (0, 403), f"a request to {name} in plaintext got {response}")

    def await_renewals(self) -> None:
        def saved(name: str) -> bytes:
            return (self.folder / name / "identity.json").read_bytes()

        for name, before in [(name, saved(name)) for name in SIDECARS]:
            eventually(lambda name=name, before=before: saved(name) != before, f"{name} renews its certificate")
        say("every sidecar has renewed its certificate")

    def announcements(self, name: str) -> int:
        return self.log(name).read_text().count(f"authority {HOST}:{AUTHORITIES[name]}")

    def roll(self, rollout: Rollout, release: Release) -> None:
        restart_members(rollout, self, release)
        for name in AUTHORITIES:
            before = self.announcements(name)
            rollout.restart(self, name, release, lambda name=name, before=before: self.announcements(name) > before)
        self.await_renewals()
        self.verify()
        for name, port in SIDECARS.items():
            self.restarting.add(name)
            rollout.restart(self, name, release, functools.partial(is_ready, port))
            self.restarting.remove(name)
            self.verify()
        self.await_renewals()
        self.verify()


def upgrade(rollout: Rollout, directory: Path, network: Network) -> None:
    mesh = Mesh(directory, network, rollout.old)
    for caller in CALLERS:
        rollout.add(Load(f"requests of {caller}", functools.partial(mesh.call, caller), 0.03))
    mesh.verify()
    mesh.roll(rollout, rollout.new)
    # The only plaintext callers are the probes of `verify`.
    mesh.operate(rollout.new, "check", "--ignore", "clear")
    say("going back")
    mesh.roll(rollout, rollout.old)
    rollout.stop_loads()
