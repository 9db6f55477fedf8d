"""What the parts of the lab share: checks, waiting, and requests."""

import collections
import concurrent.futures
import http.client
import json
import time

NAMES = ["lisbon", "boston", "osaka"]
CUSTOMERS = "customers"
DOMAIN = "shop.example.test"
PORT = 8080
# For whatever must happen in the end, on a machine however busy.
PATIENCE_SECONDS = 120

now = time.monotonic
BEGAN = now()
# A status of 0 is no answer. `site` is the name in `Apus-Site`.
Answer = collections.namedtuple("Answer", "status body site is_minority")


class Failure(Exception):
    pass


def say(text):
    print(f"{now() - BEGAN:6.1f} s  {text}", flush=True)


def check(holds, flaw):
    if not holds:
        raise Failure(flaw)


def eventually(condition, what, pause=0.1):
    deadline = now() + PATIENCE_SECONDS
    while not (result := condition()):
        check(now() < deadline, f"not within {PATIENCE_SECONDS} s: {what() if callable(what) else what}")
        time.sleep(pause)
    return result


def side_by_side(function, items):
    items = list(items)
    with concurrent.futures.ThreadPoolExecutor(len(items)) as threads:
        return list(threads.map(function, items))


def address(name, number=1):
    """Of a site's process with this number."""
    return f"10.{([CUSTOMERS] + NAMES).index(name)}.0.{4 + number}"


def owner(host):
    return ([CUSTOMERS] + NAMES)[int(host.split(".")[1])]


def request(host, method, path, body=None, token=None, key=None, port=PORT):
    headers = {"Content-Type": "application/json", "Authorization": token and f"Bearer {token}", "Idempotency-Key": key}
    connection = http.client.HTTPConnection(host, port, timeout=0.5)
    try:
        connection.connect()
        connection.sock.settimeout(6)
        connection.request(method, path, body and json.dumps(body), {name: text for name, text in headers.items() if text})
        response = connection.getresponse()
        content = response.read()
    except (OSError, http.client.HTTPException) as error:
        return Answer(0, {"detail": repr(error)}, None, False)
    finally:
        connection.close()
    site, *remarks = response.getheader("Apus-Site", "").split("; ")
    is_json = content and "json" in response.getheader("Content-Type", "")
    return Answer(response.status, json.loads(content) if is_json else {}, site or None, "minority" in remarks)
