"""A proxy that cuts a client off at the first COMMIT after the word "doomed". usage: cut_commit.py PORT before|after|silently"""

import contextlib
import select
import socket
import sys
import threading

PORT, WHEN = int(sys.argv[1]), sys.argv[2]
once = threading.Lock()


def relay(client):
    with contextlib.suppress(OSError), client, socket.create_connection(("127.0.0.1", PORT)) as server:
        is_doomed = False
        while data := (source := select.select([client, server], [], [])[0][0]).recv(65536):
            if is_doomed and source is client and b"COMMIT\0" in data and once.acquire(blocking=False):
                if WHEN == "after":
                    server.sendall(data)
                    server.recv(1)
                client.close()
                if WHEN == "silently":
                    server.recv(1)
                return
            is_doomed |= b"doomed" in data
            (server if source is client else client).sendall(data)


listener = socket.create_server(("127.0.0.1", 0))
listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
print(listener.getsockname()[1], flush=True)
while sys.stdin not in select.select([listener, sys.stdin], [], [])[0]:
    threading.Thread(target=relay, args=(listener.accept()[0],), daemon=True).start()
