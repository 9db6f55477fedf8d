"""Uses the keys, locks and limits of Apus with PyPI's redis: peer.py URL NAME, then a request on each line of the input."""

import json
import pathlib
import re
import sys

import redis

url, name = sys.argv[1:]
hosts = [tuple(place.split(":")) for place in url.split("/")[2].split(",")]
if url.startswith("redis+sentinel"):
    sentinel = redis.Sentinel([(host, int(port)) for host, port in hosts])
    client = sentinel.master_for("main")
elif len(hosts) > 1:
    client = redis.RedisCluster(hosts[0][0], int(hosts[0][1]))
else:
    client = redis.from_url(url)

# The script as the manual gives it to other programs.
manual = (pathlib.Path(__file__).parents[4] / "docs/guides/data/redis.md").read_text(encoding="utf-8")
reserve = re.search(r"```lua\n(.*?)```", manual, re.DOTALL).group(1)
lock = client.lock(f"apus:lock:{name}", timeout=600)


def answer(verb, *words):
    if verb == "get":
        return json.loads(client.get(f"apus:cache:{name}:{words[0]}"))
    if verb == "set":
        return client.set(f"apus:cache:{name}:{words[0]}", json.dumps(int(words[1])), ex=60)
    if verb == "delete":
        return client.delete(f"apus:cache:{name}:{words[0]}")
    if verb == "lock":
        return lock.acquire(blocking=False, token="python")
    if verb == "holder":
        return json.loads(client.get(lock.name))["holder"]
    if verb == "unlock":
        return lock.do_release(b"python")
    if verb == "take":
        return sum(client.eval(reserve, 1, f"apus:limit:{name}:", 1, 10, 8_640_000_000, 0) == 0 for _ in range(int(words[0])))
    if verb == "revoke":
        return client.set(f"apus:revoked:{name}:{words[0]}", 1, ex=600)
    raise ValueError(verb)


for line in sys.stdin:
    print(answer(*line.split()))
