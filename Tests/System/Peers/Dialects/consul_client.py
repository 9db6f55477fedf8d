"""py-consul against a dialect server. Usage: consul_client.py PORT"""
import sys
from concurrent.futures import ThreadPoolExecutor

import consul
from consul import Check

from registry_support import eventually, fails, same

PORT = int(sys.argv[1])
pool = ThreadPoolExecutor(4)


def connect():
    return consul.Consul(host="127.0.0.1", port=PORT, connections_timeout=120)


def healthy(c, service, **options):
    return [entry["Service"]["ID"] for entry in c.health.service(service, passing=True, **options)[1]]


def services(c):
    def register():
        assert c.agent.service.register("web", "web#1", port=81, tags=["blue"], meta={"v": "2"}, check=Check.ttl("1h"))

    register()
    assert c.agent.service.register("web", "web-2", "127.0.0.2", 82, weights={"Passing": 3, "Warning": 1})
    same(healthy(c, "web"), ["web-2"])
    waiting = pool.submit(healthy, connect(), "web", index=c.health.service("web")[0])
    assert c.agent.check.ttl_pass("service:web#1", "fine")
    same(waiting.result(120), ["web#1", "web-2"])
    register()
    same(c.agent.checks()["service:web#1"]["Output"], "fine")
    same(healthy(c, "WEB", tag="blue"), ["web#1"])
    same(healthy(c, "web", filter_expr='Service.Meta.v != "2"'), ["web-2"])
    same([s["ServiceAddress"] for s in c.catalog.service("web")[1]], ["127.0.0.1", "127.0.0.2"])
    same(c.catalog.services()[1], {"consul": [], "web": ["blue"]})
    same(c.agent.service_definition("web-2")["Weights"]["Passing"], 3)

    assert c.agent.service.maintenance("web-2", True, "upgrade")
    same([check["Notes"] for check in c.health.state("critical")[1]], ["upgrade"])
    assert c.agent.maintenance(True)
    same(healthy(c, "web"), [])
    assert c.agent.maintenance(False)
    same(healthy(c, "web"), ["web#1"])
    assert c.agent.check.ttl_warn("service:web#1")
    same(healthy(c, "web"), [])
    assert c.agent.check.deregister("service:web#1")
    same(healthy(c, "web"), ["web#1"])
    assert not c.agent.check.ttl_pass("service:web#1")

    assert c.agent.service.register("renamed", "web-2")
    assert c.agent.service.deregister("web#1")
    same(c.health.service("web")[1], [])
    assert c.agent.service.deregister("web-2")
    assert not c.agent.service.deregister("web-2")


def catalog(c):
    for node in "n1", "n2":
        assert c.catalog.register(node, "127.0.0.3", service={"Service": "db", "Port": 5432})
    same(healthy(c, "db"), ["db", "db"])
    assert c.catalog.register("n1", "127.0.0.4", check={"Name": "disk", "Status": "critical"})
    same(healthy(c, "db"), ["db"])
    same(c.catalog.node("n1")[1]["Services"]["db"]["Address"], "127.0.0.4")
    assert c.catalog.deregister("n1", check_id="disk")
    assert c.catalog.deregister("n2")
    same(healthy(c, "db"), ["db"])
    same([node["Node"] for node in c.catalog.nodes()[1]], ["apus", "n1"])
    same(c.status.peers(), [c.status.leader()])


def keys(c):
    waiting = pool.submit(connect().kv.get, "a/ü %+?", index=c.kv.get("a/ü %+?")[0])
    assert c.kv.put("a/ü %+?", bytes(range(256)), flags=2**64 - 1, cas=0)
    index, entry = waiting.result(120)
    same((entry["Key"], entry["Value"], entry["Flags"]), ("a/ü %+?", bytes(range(256)), 2**64 - 1))
    assert not c.kv.put("a/ü %+?", "x", cas=0)
    assert c.kv.put("a/", None) and c.kv.put("a/b/c", "1")
    same(c.kv.get("a/ü %+?", index=index, wait="10ms")[0], index)
    same(c.kv.get("a/", keys=True, separator="/")[1], ["a/", "a/b/", "a/ü %+?"])
    waiting = pool.submit(connect().kv.get, "a/", keys=True, index=c.kv.get("a/", recurse=True)[0])
    assert c.kv.delete("a/ü %+?", cas=index)
    same(waiting.result(120)[1], ["a/", "a/b/c"])

    replace = [{"KV": {"Verb": "delete-tree", "Key": "a/"}}, {"KV": {"Verb": "set", "Key": "a/b", "Value": "eA=="}}]
    fails('"OpIndex":2', c.txn.put, replace + [{"KV": {"Verb": "get", "Key": "a/b/c"}}])
    same(c.kv.get("", keys=True)[1], ["a/", "a/b/c"])
    written = c.txn.put(replace)["Results"][0]["KV"]["ModifyIndex"]
    same([(e["Key"], e["Value"], e["ModifyIndex"]) for e in c.kv.get("", recurse=True)[1]], [("a/b", b"x", written)])


def locks(c):
    def count(client):
        session = client.session.create(ttl=3600)
        for _ in range(5):
            eventually(lambda: client.kv.put("lock", None, acquire=session))
            client.kv.put("count", str(int(client.kv.get("count")[1]["Value"]) + 1))
            assert client.kv.put("lock", None, release=session)
        same(client.session.renew(session)["TTL"], "3600s")
        assert client.session.destroy(session)
        fails("NotFound", client.session.renew, session)
        fails("invalid session", client.kv.put, "lock", None, acquire=session)

    c.kv.put("count", "0")
    list(pool.map(count, [connect() for _ in range(4)]))
    same((c.kv.get("count")[1]["Value"], c.kv.get("lock")[1]["LockIndex"]), (b"20", 20))

    assert c.agent.check.register("GET /alive", Check.ttl("1h"))
    fails("is critical", c.session.create, checks=["GET /alive"])
    assert c.agent.check.ttl_pass("GET /alive")
    assert c.kv.put("leader", "me", acquire=c.session.create(checks=["GET /alive"], behavior="delete"))
    assert c.agent.check.ttl_fail("GET /alive")
    eventually(lambda: c.session.list()[1] == [])
    same(c.kv.get("leader")[1], None)


def unsupported(c):
    for call in [
        c.acl.token.list, c.event.list, c.query.list, c.coordinate.nodes, c.operator.raft_config, c.snapshot.save,
        c.agent.leave, c.agent.reload, c.agent.metrics, c.agent.connect.ca.roots,
        lambda: c.event.fire("deploy"),
        lambda: c.agent.check.register("script", Check.script(["true"], "10s")),
        lambda: c.agent.service.register("meshed", connect={"sidecar_service": {}}),
    ]:
        fails("is not supported", call)


for scenario in services, catalog, keys, locks, unsupported:
    scenario(connect())
