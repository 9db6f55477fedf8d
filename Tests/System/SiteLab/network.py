"""Network namespaces for the sites and their customers, and the relay that carries every packet between them."""

import contextlib
import ctypes
import fcntl
import heapq
import itertools
import os
import random
import select
import signal
import struct
import subprocess
import sys
import threading
from pathlib import Path

from support import CUSTOMERS, NAMES, address, now

NEW_MOUNTS, NEW_PROCESSES, NEW_NETWORK = 0x20000, 0x20000000, 0x40000000
SET_DEATH_SIGNAL = 1
TUNSETIFF, TUN_WITHOUT_HEADER = 0x400454CA, 0x1001
# One way, in seconds.
BETWEEN_SITES, TO_CUSTOMERS = 0.020, 0.002


def libc(name, *arguments):
    if getattr(ctypes.CDLL(None, use_errno=True), name)(*arguments):
        raise OSError(ctypes.get_errno(), f"{name}: {os.strerror(ctypes.get_errno())}")


def isolate():
    """Goes on as the first process of new namespaces, whose end is that of all their processes, networks and files.

    Returns a folder in memory."""
    if os.getuid():
        sys.exit("the lab needs root")
    libc("unshare", NEW_PROCESSES)
    if child := os.fork():
        signal.signal(signal.SIGINT, signal.SIG_DFL)
        os._exit(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]))
    libc("prctl", SET_DEATH_SIGNAL, signal.SIGKILL)
    libc("unshare", NEW_MOUNTS | NEW_NETWORK)
    subprocess.run("mount --make-rprivate / && mount -t proc proc /proc && mount -t tmpfs lab /run", shell=True, check=True)
    return Path("/run")


class Network:
    """The namespace that the lab runs in is that of the customers."""

    def __init__(self, seed):
        self.random, self.links, self.spaces, self.devices = random.Random(seed), {}, {}, []
        for name in [CUSTOMERS] + NAMES:
            if name != CUSTOMERS:
                libc("unshare", NEW_NETWORK)
            self.spaces[name] = os.open("/proc/thread-self/ns/net", os.O_RDONLY)
            device = os.open("/dev/net/tun", os.O_RDWR)
            fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", b"wan", TUN_WITHOUT_HEADER))
            self.devices.append(device)
            steps = ["link set lo up", "link set wan up"] + [f"address add {address(name, n)}/8 dev wan" for n in (1, 2)]
            subprocess.run(["ip", "-batch", "-"], input="\n".join(steps), text=True, check=True)
        libc("setns", self.spaces[CUSTOMERS], NEW_NETWORK)
        self.mend()
        # The relay must not wait long for a customer's thread.
        sys.setswitchinterval(0.001)
        threading.Thread(target=self.relay, daemon=True).start()

    @contextlib.contextmanager
    def inside(self, name):
        """The sockets and processes that this thread makes meanwhile are at that site."""
        libc("setns", self.spaces[name], NEW_NETWORK)
        try:
            yield
        finally:
            libc("setns", self.spaces[CUSTOMERS], NEW_NETWORK)

    def mend(self):
        for pair in itertools.permutations(self.spaces, 2):
            self.links[pair] = (TO_CUSTOMERS if CUSTOMERS in pair else BETWEEN_SITES, 0)

    def shape(self, sources, targets, delay=0, loss=0):
        """One direction. A lost packet is lost in silence."""
        for pair in itertools.product(sources, targets):
            self.links[pair] = (delay, loss)

    def cut(self, name, others):
        self.shape([name], others, loss=1)
        self.shape(others, [name], loss=1)

    def relay(self):
        names, queue, count = list(self.spaces), [], itertools.count()
        while True:
            for device in select.select(self.devices, [], [], max(0, queue[0][0] - now()) if queue else None)[0]:
                packet = os.read(device, 65536)
                if packet[0] >> 4 != 4 or packet[17] >= len(names):
                    continue
                delay, loss = self.links.get((names[self.devices.index(device)], names[packet[17]]), (0, 1))
                if self.random.random() >= loss:
                    heapq.heappush(queue, (now() + delay, next(count), packet))
            while queue and queue[0][0] <= now():
                packet = heapq.heappop(queue)[2]
                os.write(self.devices[packet[17]], packet)
