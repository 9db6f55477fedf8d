"""A proxy that counts what a PostgreSQL server sends to clients without TLS. usage: counting_proxy.py PORT

It prints its port, and then once a second a line with the totals: `counted TRANSACTIONS BYTES`.
"""

import asyncio
import contextlib
import os
import sys

PORT: int = int(sys.argv[1])
totals: dict[str, int] = {"transactions": 0, "bytes": 0}


async def forward(client: asyncio.StreamReader, server: asyncio.StreamWriter) -> None:
    with contextlib.suppress(OSError), contextlib.closing(server):
        while data := await client.read(65536):
            server.write(data)


async def count(server: asyncio.StreamReader, client: asyncio.StreamWriter) -> None:
    is_in_block: bool = False
    # Statements outside a block share a transaction, which ends with the next ReadyForQuery.
    is_implicit: bool = False
    with contextlib.suppress(OSError, asyncio.IncompleteReadError), contextlib.closing(client):
        while True:
            header = await server.readexactly(5)
            body = await server.readexactly(int.from_bytes(header[1:], "big") - 4)
            client.write(header + body)
            totals["bytes"] += len(header + body)
            kind = header[:1]
            if kind == b"C" and body in (b"COMMIT\0", b"ROLLBACK\0"):
                totals["transactions"] += 1
                is_in_block = False
            elif kind == b"C" and body == b"BEGIN\0":
                is_in_block = True
                is_implicit = False
            elif kind in b"CEI" and not is_in_block:
                is_implicit = True
            elif kind == b"Z":
                totals["transactions"] += is_implicit
                is_implicit = False


async def relay(from_client: asyncio.StreamReader, to_client: asyncio.StreamWriter) -> None:
    from_server, to_server = await asyncio.open_connection("127.0.0.1", PORT)
    await asyncio.gather(forward(from_client, to_server), count(from_server, to_client))


async def main() -> None:
    listener = await asyncio.start_server(relay, "127.0.0.1", 0)
    print(listener.sockets[0].getsockname()[1], "is the port", flush=True)
    parent: int = os.getppid()
    while os.getppid() == parent:
        await asyncio.sleep(1)
        print("counted", totals["transactions"], totals["bytes"], flush=True)


asyncio.run(main())
