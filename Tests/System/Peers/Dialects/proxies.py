"""Debian's nginx or HAProxy follows a service through `apus ctl export --watch`, under load.

usage: proxies.py nginx|haproxy APUS ENDPOINT FOLDER PORT×5
"""

import base64
import collections
import contextlib
import http.client
import http.server
import json
import os
import pathlib
import signal
import subprocess
import sys
import threading
import time

PROXY, APUS, ENDPOINT, FOLDER = sys.argv[1:5]
PORT, *others = map(int, sys.argv[5:])
PORTS = dict(zip("abcd", others))
EXPORTED, MAIN, PID = (pathlib.Path(FOLDER, name) for name in ["exported.conf", "main.conf", "proxy.pid"])
os.environ["PATH"] += ":/usr/sbin"

if PROXY == "nginx":
    temporary = " ".join(f"{kind}_temp_path {FOLDER}/buffers;" for kind in ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"])
    MAIN.write_text(f"""pid {PID}; events {{}}
        http {{ access_log off; {temporary} include {EXPORTED};
            server {{ listen 127.0.0.1:{PORT}; location / {{ proxy_pass http://apus-order; }} }} }}""")
    START = f"nginx -e stderr -p {FOLDER} -c {MAIN}"
    CHECK, RELOAD = f"{START} -t -q", f"kill -HUP $(cat {PID})"
else:
    MAIN.write_text(f"""global
        stats socket {FOLDER}/socket level admin expose-fd listeners
        defaults
        mode http
        timeout connect 60s
        timeout client 60s
        timeout server 60s
        frontend front
        bind 127.0.0.1:{PORT}
        default_backend apus-order\n""")
    START = f"haproxy -D -p {PID} -f {MAIN} -f {EXPORTED}"
    CHECK, RELOAD = f"haproxy -c -q -f {MAIN} -f {EXPORTED}", f"{START} -x {FOLDER}/socket -sf $(cat {PID})"

answers, failures, stop = [], [], threading.Event()


def request(port, method="GET", path="/", body=None):
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=120)) as connection:
        connection.request(method, path, body)
        response = connection.getresponse()
        return response.status, response.read().decode()


def store(path, **fields):
    fields.update({name: base64.b64encode(fields[name].encode()).decode() for name in ["key", "value"] if name in fields})
    status, text = request(int(ENDPOINT.rsplit(":", 1)[1]), "POST", f"/v3/{path}", json.dumps(fields))
    assert status == 200, text


def register(name, backend, service="order", **more):
    instance = {"service": service, "id": name, "host": "127.0.0.1", "port": PORTS[backend], **more}
    store("kv/put", key=f"apus/services/{service}/{name}", value=json.dumps(instance))


def deregister(name):
    store("kv/deleterange", key=f"apus/services/order/{name}")


def start_backend(name):
    """A process that answers with its name, slowly enough for a kill to meet requests under way."""
    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            time.sleep(0.01)
            self.wfile.write(f"HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 1\r\n\r\n{name}".encode())

    class Server(http.server.ThreadingHTTPServer):
        request_queue_size = 128

        def handle_error(self, *_):
            """HAProxy's checks end with a reset."""

    with Server(("127.0.0.1", PORTS[name]), Handler) as server:
        return os.fork() or server.serve_forever()


def load():
    while not stop.is_set():
        try:
            status, text = request(PORT)
            (answers if status == 200 else failures).append(text)
        except (OSError, http.client.HTTPException) as error:
            failures.append(repr(error))


def eventually(what, condition):
    end = time.monotonic() + 120
    while not condition():
        assert not failures, f"before {what}: {failures[:3]}"
        assert time.monotonic() < end, f"never {what}: {answers[-20:]}\n{EXPORTED.read_text()}"
        time.sleep(0.02)


def served_by(names):
    start = len(answers)
    eventually(f"served by {names}", lambda: len(answers) > start + 100 and set(answers[-100:]) == set(names))


def scale_kill_and_move(backends):
    served_by("a")
    register("2", "b", host="localhost")
    register("3", "c", weight=300)
    served_by("abc")
    # It stays registered for a while, as until its lease expires.
    os.kill(backends["c"], signal.SIGKILL)
    served_by("ab")
    deregister("3")
    eventually("removed", lambda: f":{PORTS['c']} " not in EXPORTED.read_text())
    # None of these may keep the changes after them from the proxy.
    register("bad", "a", host="x; }\nbackend y")
    register("twin", "b")
    register("1", "a", service="ORDER")
    register("1", "a", service="a b;{#\né", host="::1", weight=10_000)
    register("1", "d")
    served_by("bd")
    register("twin", "b", draining=True)
    register("2", "b", draining=True)
    served_by("d")


def main(cleanup):
    backends = {name: start_backend(name) for name in PORTS}
    for pid in backends.values():
        cleanup.callback(os.kill, pid, signal.SIGKILL)
    register("1", "a")
    export = [APUS, "ctl", "--endpoints", ENDPOINT, "--command-timeout", "60s", "export", PROXY, "--output", str(EXPORTED), "--check", CHECK]
    subprocess.run(export, check=True)
    subprocess.run(START, shell=True, check=True)
    eventually("started", lambda: PID.exists() and PID.read_text())
    cleanup.callback(lambda: os.kill(int(PID.read_text()), signal.SIGTERM))
    exporter = cleanup.enter_context(subprocess.Popen(export + ["--watch", "--reload", RELOAD, "--interval", "200ms"]))
    cleanup.callback(exporter.terminate)
    clients = [threading.Thread(target=load, daemon=True) for _ in range(8)]
    for client in clients:
        client.start()
    scale_kill_and_move(backends)
    stop.set()
    for client in clients:
        client.join()
    assert not failures, failures[:3]
    for name in ["1", "2", "twin", "bad"]:
        deregister(name)
    store("kv/deleterange", key="apus/services/ORDER/1")
    eventually("without a server", lambda: request(PORT)[0] in (502, 503))
    exporter.terminate()
    assert exporter.wait() == 0
    print(f"no error in {len(answers)} requests: {dict(collections.Counter(answers))}")


with contextlib.ExitStack() as stack:
    main(stack)
