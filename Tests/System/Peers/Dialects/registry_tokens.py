"""py-consul and py-eureka-client against a dialect server with a token. Usage: registry_tokens.py PORT TOKEN"""
import asyncio
import sys

import consul
from py_eureka_client import eureka_basic as rest

from registry_support import fails, same

PORT, TOKEN = int(sys.argv[1]), sys.argv[2]
rest._DEFAULT_TIME_OUT = 120


def connect(token):
    return consul.Consul(host="127.0.0.1", port=PORT, token=token, connections_timeout=120)


def register_with_eureka(name, token):
    credentials = f"anybody:{token}@" if token else ""
    instance = rest.Instance(instanceId=name, app="WEB", hostName="localhost", ipAddr="127.0.0.1", port=rest.PortWrapper(80, True))
    asyncio.run(rest.register(f"http://{credentials}127.0.0.1:{PORT}/eureka", instance))


known = connect(TOKEN)
assert known.agent.service.register("web", "consul-known", port=80)
assert known.kv.put("lock", "mine", acquire=known.session.create())
register_with_eureka("eureka-known", TOKEN)
same(len(known.health.service("web")[1]), 2)

for wrong in None, TOKEN.upper():
    stranger = connect(wrong)
    for call in stranger.agent.service.register, stranger.health.service, stranger.kv.get, stranger.kv.delete, stranger.session.create:
        fails("ACLPermissionDenied", call, "web")
    fails("401", register_with_eureka, "eureka-stranger", wrong)
