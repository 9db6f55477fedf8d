"""Writers and watchers of the control plane, and the check of what it has acknowledged."""

import base64
import contextlib
import http.client
import json
import threading
import time
from typing import Any

from machine import HOST
from support import check, eventually, request

JSON = dict[str, Any]
EVERYTHING: JSON = {"key": "AA==", "range_end": "AA=="}
# The time to live of a lease that must be renewed, and of one that outlasts the test.
SHORT_TTL_SECONDS: int = 15
LONG_TTL_SECONDS: int = 3600


def encoded(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


def call(port: int, path: str, body: JSON) -> JSON:
    """Returns an empty dictionary unless the member acknowledges the call."""
    response = request(HOST, "POST", f"/v3/{path}", body, port=port)
    return response.body.get("result", response.body) if response.status == 200 and "error" not in response.body else {}


class Watcher(threading.Thread):
    """Watches all keys on one member, and resumes after its last event when the member restarts."""

    def __init__(self, port: int) -> None:
        super().__init__(daemon=True)
        self.port: int = port
        self.events: list[JSON] = []
        self.revision: int = 1

    def run(self) -> None:
        while True:
            with contextlib.suppress(OSError, http.client.HTTPException), contextlib.closing(
                    http.client.HTTPConnection(HOST, self.port)) as connection:
                connection.request("POST", "/v3/watch", json.dumps({"create_request": EVERYTHING | {"start_revision": self.revision + 1}}))
                for line in connection.getresponse():
                    if line.endswith(b"\n") and (events := json.loads(line).get("result", {}).get("events")):
                        self.events += events
                        self.revision = int(events[-1]["kv"]["mod_revision"])
            time.sleep(0.1)


class Store:
    def __init__(self, ports: list[int]) -> None:
        self.ports: list[int] = ports
        # By encoded key, the fields that each acknowledged write must have.
        self.written: dict[str, JSON] = {}
        self.revoked: list[str] = []
        self.watchers: list[Watcher] = [Watcher(port) for port in ports]
        for watcher in self.watchers:
            watcher.start()
        self.renewed: str = eventually(lambda: self.put_leased(ports[0], "renewed", SHORT_TTL_SECONDS), "a lease")

    def port(self, number: int) -> int:
        return self.ports[number % len(self.ports)]

    def put(self, port: int, key: str, **fields: str) -> bool:
        fields |= {"key": encoded(key), "value": encoded(f"value of {key}")}
        if response := call(port, "kv/put", fields):
            self.written[fields["key"]] = fields | {"mod_revision": response["header"]["revision"]}
        return bool(response)

    def put_leased(self, port: int, key: str, seconds: int) -> str:
        """Returns the ID of the new lease, or nothing."""
        lease = call(port, "lease/grant", {"TTL": seconds}).get("ID", "")
        return lease if lease and self.put(port, key, lease=lease) else ""

    def increment(self, number: int) -> bool:
        """Increments a counter and adds a receipt, in one transaction. The counter's version is its value."""
        counter = {"key": encoded("counter")}
        if not (read := call(self.port(number), "kv/range", counter)):
            return False
        version = int(read.get("kvs", [{}])[0].get("version", 0))
        receipt = {"key": encoded(f"receipt/{version + 1}"), "value": encoded(str(number))}
        response = call(self.port(number + 1), "kv/txn", {
            "compare": [counter | {"target": "VERSION", "version": version}], "success": [{"request_put": counter}, {"request_put": receipt}]})
        if response.get("succeeded"):
            check(receipt["key"] not in self.written, f"the counter has reached {version + 1} twice")
            self.written[receipt["key"]] = receipt | {"mod_revision": response["header"]["revision"]}
        return bool(response.get("succeeded"))

    def use_leases(self, number: int) -> bool:
        """Renews the short lease, and grants a long one. Every other one of those is revoked again."""
        port, key = self.port(number), f"leased/{number}"
        if not (renewal := call(port, "lease/keepalive", {"ID": self.renewed})):
            return False
        check(int(renewal.get("TTL", 0)) > 0, "a lease has expired although it was renewed")
        lease = self.put_leased(port, key, LONG_TTL_SECONDS)
        if not lease or number % 2:
            return bool(lease)
        del self.written[encoded(key)]
        if response := call(self.port(number + 1), "lease/revoke", {"ID": lease}):
            self.revoked.append(encoded(key))
        return bool(response)

    def read(self, port: int) -> tuple[int, dict[str, JSON]]:
        response = eventually(lambda: call(port, "kv/range", EVERYTHING), f"a read on port {port}")
        return int(response["header"]["revision"]), {pair["key"]: pair for pair in response.get("kvs", [])}

    def verify(self, watcher: Watcher) -> None:
        """Checks the member of this watcher."""
        revision, pairs = self.read(watcher.port)
        lost = [(fields, pairs.get(key)) for key, fields in self.written.items() if not fields.items() <= pairs.get(key, {}).items()]
        check(not lost, f"port {watcher.port} has lost or changed {len(lost)} acknowledged writes, such as {lost[:1]}")
        check(pairs.keys().isdisjoint(self.revoked), f"port {watcher.port} has a key of a revoked lease")
        receipts = sum(base64.b64decode(key).startswith(b"receipt/") for key in pairs)
        check(receipts == int(pairs[encoded("counter")]["version"]), f"port {watcher.port} has applied a part of a transaction")
        leases = {lease["ID"] for lease in call(watcher.port, "lease/leases", {"": 0})["leases"]}
        check(leases >= {pair["lease"] for pair in pairs.values() if "lease" in pair}, f"port {watcher.port} has lost a lease")

        eventually(lambda: watcher.revision >= revision, f"the watch on port {watcher.port} reaches revision {revision}")
        events = [event for event in watcher.events if int(event["kv"]["mod_revision"]) <= revision]
        changes = [(int(event["kv"]["mod_revision"]), event["kv"]["key"]) for event in events]
        check(len(set(changes)) == len(changes), f"the watch on port {watcher.port} has repeated an event")
        check(list(dict(changes)) == list(range(2, revision + 1)), f"the watch on port {watcher.port} has a gap, or is out of order")
        latest = {event["kv"]["key"]: event for event in events}
        replayed = {key: event["kv"] for key, event in latest.items() if event.get("type") != "DELETE"}
        check(replayed == pairs, f"the events on port {watcher.port} do not add up to its keys")
