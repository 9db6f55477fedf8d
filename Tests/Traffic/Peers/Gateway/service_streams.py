"""Drives the HTTP/2 streams of a service with PyPI's h2, and prints what became of them.

usage: service_streams.py PORT CASE
"""

import socket
import sys

import h2.config
import h2.connection
import h2.events


class Client:
    def __init__(self, port):
        self.socket = socket.create_connection(("127.0.0.1", port), 120)
        self.h2 = h2.connection.H2Connection(h2.config.H2Configuration(header_encoding="utf-8"))
        self.h2.initiate_connection()
        self.events = []

    def ask(self, method, path, fields=(), end=True):
        stream = self.h2.get_next_available_stream_id()
        head = [(":method", method), (":scheme", "http"), (":authority", "demo"), (":path", path)]
        self.h2.send_headers(stream, head + list(fields), end_stream=end)
        return stream

    def wait(self, kind, stream):
        while True:
            for event in self.events:
                if isinstance(event, kind) and event.stream_id == stream:
                    return event
            self.socket.sendall(self.h2.data_to_send())
            data = self.socket.recv(65536)
            assert data, "the connection ended"
            self.events += self.h2.receive_data(data)

    def status(self, stream):
        return dict(self.wait(h2.events.ResponseReceived, stream).headers)[":status"]


def refused(client):
    streams = [
        client.ask("BREW", "/"), client.ask("GET", "/a b"), client.ask("GET", "*"), client.ask("GET", "/" + "a" * 9000),
        client.ask("GET", "/", [("x", "a" * 17000)]), client.ask("GET", "/", [("expect", "more")]),
        client.ask("POST", "/echo", [("content-length", "101")], end=False), client.ask("POST", "/echo", end=False),
    ]
    client.h2.send_data(streams[-1], b"x" * 101)
    return [client.status(stream) for stream in streams + [client.ask("GET", "/livez")]]


def slow(client):
    body, unread = client.ask("POST", "/echo", end=False), client.ask("GET", "/endless")
    return [client.status(body), client.wait(h2.events.StreamReset, unread).error_code.name]


def reset(client):
    stream = client.ask("GET", "/wait")
    client.status(client.ask("GET", "/arrived"))
    client.h2.reset_stream(stream)
    return [client.status(client.ask("GET", "/cancelled"))]


def parts(client):
    stream = client.ask("POST", "/echo", [("expect", "100-continue")], end=False)
    client.wait(h2.events.InformationalResponseReceived, stream)
    client.h2.send_data(stream, b"hi", end_stream=True)
    trailers = client.wait(h2.events.TrailersReceived, client.ask("GET", "/trailers")).headers
    broken = client.wait(h2.events.StreamReset, client.ask("GET", "/broken")).error_code.name
    return [client.wait(h2.events.DataReceived, stream).data.decode(), dict(trailers)["etag"], broken]


print(*{case.__name__: case for case in (refused, slow, reset, parts)}[sys.argv[2]](Client(int(sys.argv[1]))), end="")
