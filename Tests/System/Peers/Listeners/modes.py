"""Starts each program in each documented mode, and checks all of its listeners: modes.py PROGRAMS DATABASE_URL [MODE…].

It needs a network namespace of its own, because the programs take their default ports: unshare --net python3 modes.py .build/debug '' shop
"""

import base64
import contextlib
import hashlib
import hmac
import http.client
import json
import re
import shutil
import subprocess
import sys
import tempfile
import time
import traceback
from pathlib import Path

import probes
from machine import START_SECONDS, Machine, eventually, listeners
from probes import OUTSIDE, Listener, etcd, local_tool, public_routes_and_health, tls_with_credentials

MODES = {}
CONTROL_PLANE = {2379: etcd, 2380: etcd}
PUBLIC = {8080: public_routes_and_health}
SIDECAR = {15006: probes.mesh_without_plaintext, 15001: probes.proxy_with_password, 15020: probes.admin_on_the_loopback}
REGISTRY_DNS = dict.fromkeys([8600, ("udp", 8600)], probes.dns_without_registry)
ENDPOINTS = "APUS_ENDPOINTS=127.0.0.1:2379"
SERVERS = {"server", "dialects", "gateway", "sidecar", "mesh", "broker", "console", "dns", "edge", "up", "dev"}
CLIENTS = {"new", "ctl", "config", "bench", "topic", "shards", "ps", "scale", "restart", "rollback", "stop", "start", "chaos", "top", "trace",
           "logs", "rules", "anomaly", "site", "learn"}


def mode(function):
    MODES[function.__name__] = function
    return function


def start_control_plane(machine, flags=""):
    return machine.start(f"apus server {flags}", "ready to serve")


def wait_for_dialects(*ports):
    """Until they have read the store, the compatibility APIs reject every caller, and the probes would prove nothing."""
    def is_ready(port):
        listener = Listener("tcp", "127.0.0.1", port)
        with contextlib.suppress(ConnectionError):
            return probes.status(listener, "GET", "/readyz") == 200 and probes.status(listener, "GET", "/spring/order/default") != 503
        return False

    eventually(lambda: all(map(is_ready, ports)), lambda: f"not all of {ports} are ready")


def start_mesh(machine, identity="shop/payment"):
    """Returns the authority and the control plane, and writes a join token to the file `token`."""
    control_plane = start_control_plane(machine, "--data-dir store")
    machine.run("apus mesh init")
    authority = machine.start("apus mesh authority", "authority 127")
    machine.write("token", machine.run(f"apus mesh token {identity}"))
    return authority, control_plane


@mode
def commands(machine):
    """A new command of `apus` needs a mode below, unless it only calls others."""
    listed = set(re.findall(r"(?m)^  ([a-z]+)\b", machine.run("apus --help").partition("SUBCOMMANDS:")[2]))
    assert listed == SERVERS | CLIENTS, listed ^ (SERVERS | CLIENTS)


@mode
def tickets(machine):
    machine.start("tickets run", "8080")
    # Its command `events` needs the private port.
    machine.expect(PUBLIC, has_private_ports=True)


@mode
def tickets_in_several_processes(machine):
    start_control_plane(machine)
    machine.start(f"{ENDPOINTS} PORT=8081 tickets run seats mailer", "8081")
    machine.start(f"{ENDPOINTS} PORT=8082 tickets run bookings", "8082")
    machine.expect(CONTROL_PLANE | dict.fromkeys([8081, 8082], public_routes_and_health), has_private_ports=True)


@mode
def tickets_as_replicas_with_a_console(machine):
    for port in 8081, 8082:
        machine.start(f"DATABASE_URL={machine.database} APUS_INTERNAL_HOST={OUTSIDE} APUS_INSTANCE={port} PORT={port} tickets run", str(port))
    machine.start(f"DATABASE_URL={machine.database} apus console", "grpc 4317")
    machine.expect(dict.fromkeys([8081, 8082, 4318], public_routes_and_health) | {4317: probes.otlp_with_token}, has_private_ports=True)


@mode
def tickets_with_a_gateway_and_a_console(machine):
    machine.start("APUS_GATEWAY=1 APUS_CONSOLE_PORT=auto cluster-tickets run", "The console is at")
    machine.expect(PUBLIC | {4318: public_routes_and_health}, has_private_ports=True)
    authorization = {"authorization": f"Bearer {machine.read('data/console/token')}"}
    assert probes.status(Listener("tcp", "127.0.0.1", 4318), "GET", "/logs", headers=authorization) == 200


@mode
def tickets_cluster_in_the_mesh(machine):
    machine.start("APUS_MESH=1 APUS_CONSOLE_PORT=auto cluster-tickets cluster", "Their logs are in")
    machine.expect(dict.fromkeys([8080, 8081, 4318], public_routes_and_health), has_private_ports=True)


@mode
def tickets_under_apus_dev(machine):
    """A script stands in for the compiler."""
    machine.write("Package.swift", "")
    products = json.dumps({"products": [{"name": "tickets", "type": {"executable": None}}]})
    machine.write("swift", f"""#!/bin/sh
        [ "$1" != package ] || exec echo '{products}'
        mkdir -p .build/debug && ln -sf "$(command -v tickets)" .build/debug/tickets""")
    (machine.directory / "swift").chmod(0o755)
    machine.start("CC=clang apus dev", "Build 1 is running")
    machine.expect(PUBLIC | {4318: public_routes_and_health, 4317: probes.otlp_with_token}, has_private_ports=True)


@mode
def rpc_port_with_client_certificates(machine):
    machine.run("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost -out ca.pem -keyout key.pem")
    machine.write("both.pem", machine.read("ca.pem") + "\n" + machine.read("key.pem"))
    machine.start("APUS_PORT=8080 APUS_RPC_PORT=9090 APUS_TLS_CERT_FILE=both.pem APUS_TLS_CLIENT_CA_FILE=ca.pem arith", "serving")
    machine.expect({8080: tls_with_credentials, 9090: tls_with_credentials})
    connection = probes.connect_with_tls(Listener("tcp", "127.0.0.1", 9090), machine.directory / "both.pem")
    assert b"Ada" in probes.reply(connection, b'{"jsonrpc": "2.0", "id": 1, "method": "User.Get", "params": [1]}\n')


@mode
def replicated_counter(machine):
    def start(node, variables=""):
        nodes = ",".join(f"{number}=127.0.0.1:700{number}" for number in (1, 2, 3))
        return machine.spawn(f"{variables} counter --id {node} --nodes {nodes} --port 800{node} --data data/{node}")

    start(1)
    start(2)
    # It has another secret, as the node of another Unix user would.
    stranger = start(3, f"XDG_STATE_HOME={machine.directory}/stranger")
    machine.expect(dict.fromkeys([7001, 7002, 7003], probes.raft_with_secret) | dict.fromkeys([8001, 8002, 8003], public_routes_and_health))
    eventually(lambda: probes.status(Listener("tcp", "127.0.0.1", 8001), "POST", "/add/5") == 200, lambda: "no majority")
    eventually(lambda: "no TLS connection with a peer" in stranger.output(), stranger.output)
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", 8003, timeout=probes.TIMEOUT_SECONDS)) as connection:
        connection.request("GET", "/status")
        status = json.load(connection.getresponse())
    assert status["term"] == 0, f"the stranger has heard from the leader: {status}"


@mode
def services_without_an_app(machine):
    """All their methods are public by their own declaration, and stay on the loopback."""
    machine.spawn("APUS_PORT=8081 hello")
    machine.spawn("APUS_PORT=8080 APUS_RPC_PORT=9090 arith")
    machine.spawn("greeter serve 50051")
    machine.expect(dict.fromkeys([8080, 8081], probes.public_on_the_loopback) | dict.fromkeys([9090, 50051], local_tool))


@mode
def shop(machine):
    machine.start("shop run --host 0.0.0.0 --console auto", "Ctrl-C")
    machine.expect(PUBLIC | {4318: public_routes_and_health}, has_private_ports=True)


@mode
def shop_in_the_mesh_with_shared_carts(machine):
    carts = f"--carts crdt --cart-listen {OUTSIDE}:7400"
    machine.rejects("shop run --carts crdt --cart-listen 127.0.0.1:7400", "add --mesh")
    start_control_plane(machine)
    machine.start(f"shop run --mesh --endpoints 127.0.0.1:2379 {carts}", "Ctrl-C")
    machine.expect(CONTROL_PLANE | PUBLIC | {7400: tls_with_credentials}, has_private_ports=True)


@mode
def shop_beyond_the_loopback(machine):
    machine.start(f"shop run --host {OUTSIDE} --internal-host {OUTSIDE}", "Ctrl-C")
    machine.expect(PUBLIC, has_private_ports=True)


@mode
def shop_as_a_site(machine):
    machine.run("apus site key sites.key")
    sites = [{"name": name, "url": f"http://{OUTSIDE}:{8080 + index}", "link": f"{OUTSIDE}:{7500 + index}"} for index, name in enumerate("ab")]
    machine.write("sites.yaml", json.dumps({"key": "sites.key", "sites": sites}))
    machine.start("shop run --site a --sites sites.yaml", "Ctrl-C")
    machine.expect(PUBLIC | {7500: tls_with_credentials}, has_private_ports=True)


@mode
def shop_cluster(machine):
    machine.start("shop cluster", "Ctrl-C")
    machine.expect(PUBLIC | {8081: public_routes_and_health}, has_private_ports=True)


@mode
def servers_on_the_loopback(machine):
    for command in "apus server --dialects 8848", "apus dialects":
        machine.rejects(f"{command} --dns 8600", "add --dns-clients")
    # The probes come from 127.0.0.1, which this network does not include.
    start_control_plane(machine, "--data-dir store --dialects 8848 --nacos-grpc --dns 8600 --dns-clients 127.0.0.2/32 --console 8501")
    machine.start("apus dialects --nacos-grpc --console 8502", "dialects http")
    machine.start("apus console", "grpc 4317")
    wait_for_dialects(8848, 8500)
    dialects = dict.fromkeys([8848, 8500], probes.dialects_with_token) | dict.fromkeys([9848, 9500], probes.nacos_with_token)
    consoles = dict.fromkeys([8501, 8502, 4318], public_routes_and_health) | {4317: probes.otlp_with_token}
    machine.expect(CONTROL_PLANE | dialects | REGISTRY_DNS | consoles)
    for port, directory in (8848, "store"), (8500, "apus-dialects-data"):
        probes.dialects_admit(Listener("tcp", "127.0.0.1", port), machine.read(f"{directory}/registry-token"))


@mode
def dialects_of_a_control_plane_with_authentication(machine):
    start_control_plane(machine, "--dialects 8848 --nacos-grpc --bcrypt-cost 4")
    wait_for_dialects(8848)
    for command in "user add root:secret", "user grant-role root root", "auth enable":
        machine.run(f"apus ctl {command}")
    machine.start("apus dialects --user root:secret --nacos-grpc", "dialects http")
    wait_for_dialects(8500)
    dialects = dict.fromkeys([8848, 8500], probes.dialects_with_token) | dict.fromkeys([9848, 9500], probes.nacos_with_token)
    machine.expect(CONTROL_PLANE | dialects)


@mode
def dialects_that_the_operator_opens(machine):
    machine.rejects("apus server --dialects 0.0.0.0:8848 --open-dialects", "only for the loopback")
    machine.rejects("apus dialects --listen [::]:8500 --open-dialects", "only for the loopback")
    start_control_plane(machine, "--dialects 8848 --nacos-grpc --open-dialects")
    wait_for_dialects(8848)
    machine.expect(CONTROL_PLANE | dict.fromkeys([8848, 9848], local_tool))
    probes.dialects_admit(Listener("tcp", "127.0.0.1", 8848), None)


@mode
def dialects_beyond_the_loopback(machine):
    machine.write("tokens", "0123456789abcdef")
    machine.rejects("apus dialects --dns 0.0.0.0:8600", "--dns-clients")
    flags = "--dialects 0.0.0.0:8848 --nacos-grpc --registry-token-file tokens --dns 0.0.0.0:8600 --dns-clients 127.0.0.0/8"
    machine.start(f"apus server {flags}", "dns 8600")
    machine.start("apus dialects --listen 0.0.0.0:8500", "dialects http")
    wait_for_dialects(8848, 8500)
    machine.expect(CONTROL_PLANE | REGISTRY_DNS | dict.fromkeys([8848, 8500], probes.dialects_with_token) | {9848: probes.nacos_with_token})
    assert probes.dns_code(Listener("udp", "127.0.0.1", 8600)) == 3

    # Apollo's clients sign with the hash of a token. Nothing is published, so an admitted one gets 404.
    path = "/configs/order/default/application"
    for token, expected in (b"another", 401), (b"0123456789abcdef", 404):
        now = str(int(time.time() * 1000))
        code = hmac.digest(hashlib.sha256(token).hexdigest().encode(), f"{now}\n{path}".encode(), "sha1")
        headers = {"timestamp": now, "authorization": f"Apollo order:{base64.b64encode(code).decode()}"}
        assert probes.status(Listener("tcp", OUTSIDE, 8848), "GET", path, headers=headers) == expected


@mode
def consoles_beyond_the_loopback(machine):
    start_control_plane(machine, "--console 0.0.0.0:8501")
    machine.start("apus console --listen 0.0.0.0:4318 --endpoints 127.0.0.1:2379", "grpc 4317")
    machine.expect(CONTROL_PLANE | {8501: public_routes_and_health, 4318: public_routes_and_health, 4317: probes.otlp_with_token})


@mode
def broker(machine):
    machine.start("apus broker --data-dir messages", "listens at")
    machine.expect({4550: tls_with_credentials})
    machine.run("apus topic list")


@mode
def broker_beyond_the_loopback(machine):
    broker = "apus broker --data-dir messages --listen 0.0.0.0:4550"
    machine.rejects(broker, "--cert")
    machine.start(f"{broker} --cert broker.pem --admin 0.0.0.0:4551", "admin http")
    machine.expect({4550: tls_with_credentials, 4551: public_routes_and_health})
    machine.run(f"apus topic list --broker {OUTSIDE}:4550 --broker-cert broker.pem")


@mode
def gateway(machine):
    machine.write("gateway.yaml", "{admin: '0.0.0.0:9901', routes: [{path: /public, to: '127.0.0.1:1'}]}")
    machine.spawn("apus gateway")
    machine.expect(PUBLIC | {9901: public_routes_and_health})


@mode
def dns(machine):
    machine.write("zone", "$ORIGIN example.test.\n@ 60 SOA ns admin 1 60 60 60 60\n@ 60 NS ns\nns 60 A 192.0.2.1\n")
    machine.start("apus dns --zone zone --admin 0.0.0.0:9153", "admin http")
    machine.expect(dict.fromkeys([53, ("udp", 53)], probes.dns_without_registry) | {9153: public_routes_and_health})


@mode
def edge(machine):
    machine.run("apus edge keys")
    machine.run("apus edge enroll node depot")
    machine.start("apus edge center", "listens at")
    machine.start("apus edge --credential depot.key --admin 0.0.0.0:7602", "admin http")
    machine.expect({7600: tls_with_credentials, 7601: tls_with_credentials, 7602: public_routes_and_health})


@mode
def supervisor(machine):
    machine.write("stack.yml", "services: {idle: {command: sleep 600}}")
    machine.start("apus up stack.yml --data stack", "ready")
    machine.expect({})
    modes = [path.stat().st_mode & 0o777 for path in (machine.directory / "stack").iterdir() if path.is_socket()]
    assert modes == [0o600], modes


@mode
def mesh(machine):
    """A request that the sidecar admits gets 200 from the service."""
    sidecar = "apus sidecar shop/payment --port 8000 --listen 15006 --admin 15020 --dir identity"
    ports = CONTROL_PLANE | SIDECAR | {8000: local_tool}
    machine.start(f"{sys.executable} -u -m http.server --bind 127.0.0.1 8000", "Serving")
    authority, control_plane = start_mesh(machine)
    for flag in "--proxy 0.0.0.0:15001", "--upstream stock=0.0.0.0:9001":
        machine.rejects(f"{sidecar} {flag}", "on the loopback")
    first = machine.start(f"{sidecar} --token-file token", "socket /")
    machine.expect(ports | {15012: probes.tls})

    machine.kill(first, authority, control_plane)
    shutil.rmtree(machine.directory / "store")
    start_control_plane(machine, "--data-dir store")
    # With the keys from before, this is no new mesh, so it must not let workloads start without their policies.
    machine.run("apus mesh init")
    second = machine.spawn(sidecar)
    eventually(lambda: re.search("socket /|apus mesh strict", second.output()), second.output)
    assert probes.status(Listener("tcp", OUTSIDE, 15006), "GET", "/") == 503
    assert "socket /" not in second.output(), "the sidecar has started without its policies"
    machine.run("apus mesh strict")
    eventually(lambda: "socket /" in second.output(), second.output)
    machine.expect(ports)


@mode
def service_in_the_mesh_without_a_sidecar(machine):
    start_mesh(machine, "default/meshed")
    machine.spawn(f"{ENDPOINTS} APUS_MESH_TOKEN_FILE=token APUS_PORT=8080 meshed")
    listener = Listener("tcp", "127.0.0.1", 8080)
    eventually(lambda: listener in listeners().values() and probes.status(listener, "GET", "/readyz") == 200, lambda: "not ready")
    machine.expect(CONTROL_PLANE | {8080: public_routes_and_health, 15012: probes.tls})
    assert probes.status(listener, "GET", "/who") == 403


@mode
def gateway_in_the_mesh(machine):
    start_mesh(machine, "shop/gateway")
    machine.write("gateway.yaml", "{listen: 8000, routes: [{path: /pay, to: payment}]}")
    machine.spawn("APUS_MESH_TOKEN_FILE=token apus gateway --dir gateway-identity")
    machine.expect(CONTROL_PLANE | {8000: public_routes_and_health, 15012: probes.tls})


@mode
def transparent_sidecar(machine):
    """The kernel does not redirect callers in the same namespace, so `NamespaceTests` checks the service's own port."""
    start_mesh(machine)
    sidecar = machine.start("apus sidecar shop/payment --transparent --port 8000 --admin 15020 --token-file token", "socket /")
    machine.expect(CONTROL_PLANE | SIDECAR | {15002: probes.only_redirected_connections, 15012: probes.tls})
    # Only a graceful shutdown removes its rules from the namespace.
    sidecar.terminate()
    assert sidecar.wait(START_SECONDS) == 0, sidecar.output()


def main():
    programs, database, *names = sys.argv[1:]
    links = json.loads(subprocess.check_output(["ip", "-json", "link"]))
    assert all(link["ifname"] == "lo" or "UP" not in link["flags"] for link in links), "this needs a network namespace of its own"
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    subprocess.run(["ip", "address", "replace", f"{OUTSIDE}/32", "dev", "lo"], check=True)
    failed = []
    for name in names or MODES:
        with tempfile.TemporaryDirectory() as directory:
            machine = Machine(directory, Path(programs).resolve(), database)
            try:
                MODES[name](machine)
            except Exception:
                print(f"{name}: {traceback.format_exc()}", flush=True)
                failed.append(name)
            finally:
                machine.kill()
    sys.exit(f"failed: {' '.join(failed)}" if failed else 0)


if __name__ == "__main__":
    main()
