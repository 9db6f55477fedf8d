"""A service to supervise and to hurt: HTTP on $PORT, by blocking threads or, with the argument `epoll`, on one event loop."""

import asyncio
import os
import socket
import sys
import threading
import time


def answer(path):
    name, _, argument = path[1:].partition("/")
    print("asked", path, flush=True)
    try:
        if name == "readyz" and os.path.exists(os.environ["APUS_INSTANCE"] + ".unready"):
            return 503, ""
        if name == "time":
            return 200, time.time()
        if name == "env":
            return 200, os.environ.get(argument)
        if name == "write":
            with open(os.environ["APUS_INSTANCE"] + ".data", "ab", buffering=0) as file:
                file.write(b"x")
                os.fsync(file.fileno())
        if name == "call":
            with socket.create_connection(("127.0.0.1", int(argument))) as peer:
                peer.sendall(b"GET /called HTTP/1.0\r\n\r\n")
                peer.recv(100)
        return 200, "ok"
    except OSError as error:
        return 500, error.strerror


def respond(request):
    status, text = answer(request.split()[1].decode())
    return f"HTTP/1.1 {status} -\r\ncontent-length: {len(str(text))}\r\n\r\n{text}".encode()


def serve_blocking(connection):
    with connection:
        request = b""
        while part := connection.recv(4096):
            request += part
            if request.endswith(b"\r\n\r\n"):
                connection.sendall(respond(request))
                request = b""


async def serve_polling(reader, writer):
    try:
        while True:
            writer.write(respond(await reader.readuntil(b"\r\n\r\n")))
    except (asyncio.IncompleteReadError, OSError):
        writer.close()


async def poll(listener):
    await (await asyncio.start_server(serve_polling, sock=listener)).serve_forever()


listener = socket.create_server(("127.0.0.1", int(os.environ["PORT"])))
if sys.argv[1:] == ["epoll"]:
    asyncio.run(poll(listener))
while True:
    threading.Thread(target=serve_blocking, args=[listener.accept()[0]], daemon=True).start()
