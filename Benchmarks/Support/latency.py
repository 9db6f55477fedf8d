"""Simulates a distant database, with a proxy that adds a fixed time to each round trip."""

import argparse
import contextlib
import math
from collections.abc import Iterator
from urllib.parse import urlsplit

from Support.programs import build_go, free_port, serving


def add_latency_option(parser: argparse.ArgumentParser) -> None:
    def milliseconds(text: str) -> float:
        if not 0 <= float(text) < math.inf:
            raise argparse.ArgumentTypeError("it must be a finite number, and at least 0")
        return float(text)

    parser.add_argument("--latency", type=milliseconds, default=0, metavar="MS",
                        help="the milliseconds to add to each round trip to PostgreSQL")


@contextlib.contextmanager
def delayed(url: str, latency_ms: float) -> Iterator[str]:
    """Yields a URL that reaches the same server through the proxy. Without latency, there is no proxy."""
    if not latency_ms:
        yield url
        return
    port = free_port()
    proxy = f"127.0.0.1:{port}"
    server = urlsplit(url).netloc.rpartition("@")[2]
    with serving([build_go("Support/delay"), "-listen", proxy, "-to", server, "-delay", f"{latency_ms:f}ms"], port):
        yield url.replace(server, proxy, 1)
