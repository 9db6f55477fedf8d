"""A proxy in front of PostgreSQL that fails on purpose. usage: faulty_proxy.py PORT FAULT WORD [SEED]

It prints its port. The fault begins when a client sends WORD:
  idle, sending, unsynced, receiving   stops this process until SIGCONT, with none, half, all but the Sync, or all of that message sent
  silent                               stops serving the open connections without closing them, and serves new ones
  cuts                                 cuts that connection at a random later message, and most often at a commit
"""

import contextlib
import os
import random
import select
import signal
import socket
import sys
import threading

PORT: int = int(sys.argv[1])
FAULT: str = sys.argv[2]
WORD: bytes = sys.argv[3].encode()
SYNC_BYTES: int = 5
chance = random.Random(" ".join(sys.argv[4:]))
once = threading.Lock()
silenced = threading.Event()


def freeze(data: bytes, server: socket.socket) -> bytes:
    """Returns the part of the data that remains to be sent afterwards."""
    sent: int = {"idle": 0, "sending": data.index(WORD), "unsynced": len(data) - SYNC_BYTES, "receiving": len(data)}[FAULT]
    server.sendall(data[:sent])
    print("frozen", flush=True)
    signal.raise_signal(signal.SIGSTOP)
    return data[sent:]


def relay(client: socket.socket) -> None:
    is_old: bool = not silenced.is_set()
    has_word: bool = False
    with contextlib.suppress(OSError), client, socket.create_connection(("127.0.0.1", PORT)) as server:
        server.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        while data := (source := select.select([client, server], [], [])[0][0]).recv(65536):
            has_word |= source is client and WORD in data
            if has_word and FAULT == "cuts":
                if source is client and chance.random() < (0.04 if b"COMMIT" in data else 0.004):
                    server.sendall(data[:chance.choice([0, len(data) // 2, len(data), len(data)])])
                    return
            elif has_word and once.acquire(blocking=False):
                if FAULT == "silent":
                    silenced.set()
                else:
                    data = freeze(data, server)
            if is_old and silenced.is_set():
                threading.Event().wait()
            (server if source is client else client).sendall(data)


listener = socket.create_server(("127.0.0.1", 0))
listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
print(listener.getsockname()[1], "is the port", flush=True)
parent: int = os.getppid()
while os.getppid() == parent:
    if select.select([listener], [], [], 1)[0]:
        threading.Thread(target=relay, args=(listener.accept()[0],), daemon=True).start()
