"""Starts `apus dns` and NSD on the loopback, and asks them."""
import contextlib
import os
import re
import shutil
import signal
import socket
import struct
import subprocess
import sys
import tempfile
import time

import dns.message
import dns.query

PROGRAM = sys.argv[1]
SAMPLE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "example.test.zone")
PATIENCE = 60

# The thread of a test blocks most signals, and NSD would inherit that and never stop.
signal.pthread_sigmask(signal.SIG_SETMASK, [])


def same(found, expected, what=""):
    assert found == expected, f"{what}:\n   found {found!r}\nexpected {expected!r}"


def eventually(condition):
    end = time.monotonic() + PATIENCE
    while not condition():
        assert time.monotonic() < end, "the condition never held"
        time.sleep(0.02)


def write(path, text):
    with open(path, "w", encoding="utf-8") as file:
        file.write(text)
    return path


def read(path):
    with open(path, encoding="utf-8") as file:
        return file.read()


def large_zone(folder):
    """The sample, and sets that do not fit into 512 bytes or into any datagram."""
    lines = [f"medium A 198.51.100.{n}" for n in range(50)] + [f"large A 198.51.100.{n}" for n in range(200)]
    lines += ["to-large MX 1 large", "crowded NS ns.crowded"] + [f"ns.crowded A 203.0.113.{n}" for n in range(50)]
    return write(f"{folder}/example.test.zone", read(SAMPLE) + "\n".join(lines) + "\n")


class Server:
    def __init__(self, process, log, port=0):
        self.process, self.log, self.host, self.port = process, log, "127.0.0.1", port

    def ask(self, name, kind, tcp=False, **options):
        query = dns.message.make_query(name, kind, **options)
        return (dns.query.tcp if tcp else dns.query.udp)(query, self.host, PATIENCE, self.port)

    def data(self, name, kind, **options):
        return sorted(record.to_text() for records in self.ask(name, kind, **options).answer for record in records)

    def connect(self):
        return socket.create_connection((self.host, self.port), PATIENCE)

    def exchange(self, wire):
        """The response to a datagram, or None. A second query tells without waiting that none will come."""
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as client:
            client.settimeout(PATIENCE)
            client.connect((self.host, self.port))
            client.send(wire)
            client.send(dns.message.make_query("example.test", "SOA", id=0xFFFF).to_wire())
            response = client.recv(65535)
            return None if response[:2] == b"\xff\xff" else response


def framed(wire):
    return struct.pack("!H", len(wire)) + wire


@contextlib.contextmanager
def running(command):
    with tempfile.NamedTemporaryFile() as log, subprocess.Popen(command, stdout=log, stderr=log) as process:
        try:
            yield Server(process, log.name)
        finally:
            process.terminate()


@contextlib.contextmanager
def apus(*arguments, listen=("127.0.0.1:0",)):
    with running([PROGRAM, "dns", *arguments, *(f"--listen={address}" for address in listen)]) as server:
        eventually(lambda: "listening" in read(server.log) or server.process.poll() is not None)
        server.ports = [int(port) for port in re.findall(r"listening on .*:(\d+)", read(server.log))]
        assert server.ports, read(server.log)
        server.port = server.ports[0]
        yield server
    same(server.process.returncode, 0, "the status after SIGTERM")


@contextlib.contextmanager
def nsd(zone, port):
    """On 127.0.0.2, since the tests reserve a port by holding its UDP twin on 127.0.0.1."""
    with tempfile.TemporaryDirectory() as folder:
        settings = write(f"{folder}/nsd.conf", f"""
server:
  ip-address: 127.0.0.2@{port}
  username: ""
  database: ""
  pidfile: ""
  zonelistfile: {folder}/zones
  xfrdfile: ""
  xfrdir: {folder}
  minimal-responses: no
  rrl-ratelimit: 0
remote-control:
  control-enable: no
zone:
  name: example.test
  zonefile: {zone}
""")
        with running([shutil.which("nsd") or "/usr/sbin/nsd", "-d", "-c", settings]) as server:
            server.host, server.port = "127.0.0.2", port
            eventually(lambda: "nsd started" in read(server.log) or server.process.poll() is not None)
            assert server.process.poll() is None, read(server.log)
            yield server
