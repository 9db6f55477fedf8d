"""Reloads, addresses and the rate limit. Usage: operating.py APUS reload|addresses|limit"""
import os
import signal
import socket
import subprocess
import sys
import tempfile

import dns.message
import dns.query

from dns_support import PATIENCE, PROGRAM, SAMPLE, apus, eventually, read, same, write


def reload(folder):
    zone = write(f"{folder}/zone", read(SAMPLE) + "$INCLUDE more\n")
    write(f"{folder}/more", "new A 192.0.2.7\n")
    with apus("--zone", zone) as server:
        write(f"{folder}/more", "new A 192.0.2.8\nbad A 192.0.2\n")
        eventually(lambda: "more:2: the A record's address" in read(server.log))
        same(server.data("new.example.test", "A"), ["192.0.2.7"])
        os.rename(write(f"{folder}/next", "new A 192.0.2.9\n"), f"{folder}/more")
        eventually(lambda: server.data("new.example.test", "A") == ["192.0.2.9"])
        server.process.send_signal(signal.SIGHUP)
        eventually(lambda: read(server.log).count("reloaded zones") == 2)

        second = subprocess.run([PROGRAM, "dns", "--zone", zone, "--listen", str(server.port)], capture_output=True, text=True, timeout=PATIENCE)
        assert second.returncode == 1 and f"port {server.port} of 127.0.0.1: Address already in use" in second.stderr, second


def addresses(_):
    """In a network of its own, which has only a loopback."""
    subprocess.run(["unshare", "--net", sys.executable, "-B", __file__, PROGRAM, "wildcards"], check=True)


def wildcards(_):
    assert os.readlink("/proc/self/ns/net") != os.readlink(f"/proc/{os.getppid()}/ns/net"), "needs a network of its own"
    subprocess.run("ip link set lo up && ip address add 2001:db8::5/128 dev lo nodad", shell=True, check=True)
    query = dns.message.make_query("mail.example.test", "A")
    for listen in ["0.0.0.0:53", "[::]:53"], ["::"]:
        with apus("--zone", SAMPLE, listen=listen):
            # The client drops what comes from another address than it asked.
            for host, source in ("127.0.0.1", "127.0.0.1"), ("127.0.0.9", "127.0.0.1"), ("::1", "::1"), ("2001:db8::5", "::1"):
                for send in dns.query.udp, dns.query.tcp:
                    same(len(send(query, host, PATIENCE, source=source).answer), 1, host)


def limit(folder):
    with apus("--config", write(f"{folder}/dns.yaml", f"zones: [{SAMPLE}]\nrateLimit: 3\n")) as server:
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as client:
            client.settimeout(PATIENCE)
            client.connect((server.host, server.port))
            wire = dns.message.make_query("www.example.test", "A").to_wire()
            for _ in range(100):
                client.send(wire)
            while len(response := client.recv(512)) > len(wire):
                pass
            assert response[2] & 0x02, "truncated"
        for _ in range(10):
            same(len(server.data("www.example.test", "A", tcp=True)), 2)


with tempfile.TemporaryDirectory() as scratch:
    globals()[sys.argv[2]](scratch)
