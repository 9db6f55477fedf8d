"""Services to put behind the gateway. Prints the ports of those named after the folder of certificates; ends with its input."""
import contextlib
import json
import os
import socketserver
import ssl
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from http.server import BaseHTTPRequestHandler
from pathlib import Path

FILES = Path(sys.argv[1])
KEPT = []


def listen(handler, context=None):
    class Server(socketserver.ThreadingTCPServer):
        request_queue_size = 512

        def finish_request(self, connection, address):
            with contextlib.suppress(OSError):
                handler(context.wrap_socket(connection, server_side=True) if context else connection, address, self)

    server = Server(("127.0.0.1", 0), None)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return server.server_address[1]


class Web(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def pieces(self):
        if "transfer-encoding" in self.headers:
            while size := int(self.rfile.readline() or "0", 16):
                yield self.rfile.read(size + 2)[:-2]
        left = int(self.headers.get("content-length", 0))
        while left and (piece := self.rfile.read1(min(left, 65536))):
            left -= len(piece)
            yield piece

    def do_POST(self):
        """Echoes the body while it arrives, and its trailers."""
        self.wfile.write(b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n")
        for piece in self.pieces():
            self.wfile.write(b"%x\r\n%b\r\n" % (len(piece), piece))
        self.wfile.write(b"0\r\n")
        while "transfer-encoding" in self.headers and (line := self.rfile.readline()).strip():
            self.wfile.write(line)
        self.wfile.write(b"\r\n")

    def do_GET(self):
        body = json.dumps({name.lower(): self.headers.get_all(name) for name in self.headers}).encode()
        self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Type: text/html\r\nContent-Length: %d\r\n\r\n%b" % (len(body), body))


def web():
    return listen(Web)


def web_tls():
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=FILES / "authority")
    context.load_cert_chain(FILES / "server", FILES / "server.key")
    context.verify_mode = ssl.CERT_REQUIRED
    return listen(Web, context)


def echo():
    def serve(connection, *_):
        connection.sendall(b"hello;")
        while data := connection.recv(65536):
            connection.sendall(data)
        connection.sendall(b";bye")
    return listen(serve)


def sockets():
    from websockets.sync.server import serve

    def talk(connection):
        with contextlib.suppress(Exception):
            for message in connection:
                connection.close(4000, "as asked") if message == "close" else connection.send(message)

    def admit(connection, request):
        return connection.respond(403, "no") if request.path.endswith("/denied") else None

    server = serve(talk, "127.0.0.1", 0, max_size=None, process_request=admit, open_timeout=None, ping_interval=None)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return server.socket.getsockname()[1]


def calls(secure=False):
    import grpc
    cancelled = threading.Event()

    def unary(request, context):
        context.set_trailing_metadata([field for field in context.invocation_metadata() if field.key.startswith("my-")])
        return context.abort(grpc.StatusCode.NOT_FOUND, "no such thïng") if request == b"fail" else request

    def watch(_, context):
        context.add_callback(cancelled.set)
        yield b"watching"
        cancelled.wait()

    methods = {"Unary": grpc.unary_unary_rpc_method_handler(unary),
               "Chat": grpc.stream_stream_rpc_method_handler(lambda requests, _: requests),
               "Sum": grpc.stream_unary_rpc_method_handler(lambda requests, _: b"%d" % sum(map(len, requests))),
               "Watch": grpc.unary_stream_rpc_method_handler(watch),
               "AwaitCancel": grpc.unary_unary_rpc_method_handler(lambda *_: b"%d" % cancelled.wait(120))}
    server = grpc.server(ThreadPoolExecutor(8), [grpc.method_handlers_generic_handler("calls_tls" if secure else "calls", methods)])
    credentials = grpc.ssl_server_credentials([((FILES / "server.key").read_bytes(), (FILES / "server").read_bytes())])
    port = server.add_secure_port("127.0.0.1:0", credentials) if secure else server.add_insecure_port("127.0.0.1:0")
    server.start()
    KEPT.append(server)
    return port


def calls_tls():
    return calls(secure=True)


def streams():
    """HTTP/2 that misbehaves as the last segment of the path says."""
    from h2 import config, connection, errors, events
    seen = set()

    def respond(h2, stream, head, body):
        action = head[":path"].split("/")[-1]
        is_first = action not in seen
        seen.add(action)
        if action == "refuse" and is_first:
            h2.reset_stream(stream, errors.ErrorCodes.REFUSED_STREAM)
        elif action == "goaway" and is_first:
            h2.close_connection(last_stream_id=max(0, stream - 2))
        elif action == "reset":
            h2.reset_stream(stream, errors.ErrorCodes.INTERNAL_ERROR)
        elif action == "short":
            h2.send_headers(stream, [(":status", "200"), ("content-length", "5")], end_stream=True)
        else:
            h2.send_headers(stream, [(":status", "200"), ("x-head", json.dumps(head))], end_stream=not body)
            if body:
                h2.send_data(stream, bytes(body), end_stream=True)

    def serve(socket, *_):
        h2, requests = connection.H2Connection(config.H2Configuration(client_side=False, header_encoding="utf-8")), {}
        h2.initiate_connection()
        while h2.state_machine.state != connection.ConnectionState.CLOSED and (data := socket.recv(65536)):
            for event in h2.receive_data(data):
                if isinstance(event, events.RequestReceived):
                    requests[event.stream_id] = dict(event.headers), bytearray()
                elif isinstance(event, events.DataReceived):
                    requests[event.stream_id][1].extend(event.data)
                elif isinstance(event, events.StreamEnded):
                    respond(h2, event.stream_id, *requests.pop(event.stream_id))
            socket.sendall(h2.data_to_send())
    return listen(serve)


print(*(globals()[name]() for name in sys.argv[2:]), flush=True)
sys.stdin.read()
os._exit(0)
