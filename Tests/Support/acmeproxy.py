"""Runs an HTTPS proxy in front of Pebble on the loopback: acmeproxy.py DIRECTORY PEBBLE_PORT

Prints its port, and ends with its input. If a path starts with the text of DIRECTORY/fault, Pebble handles the request,
but the client gets 503 in place of a success. Pebble builds its URLs from the Host header, so they lead here too.
"""

import http.client
import http.server
import pathlib
import ssl
import sys
import threading

DIRECTORY: pathlib.Path = pathlib.Path(sys.argv[1])
CLIENT_TLS: ssl.SSLContext = ssl.create_default_context(cafile=DIRECTORY / "pebble/ca.crt")


class Proxy(http.server.BaseHTTPRequestHandler):
    def forward(self) -> None:
        pebble = http.client.HTTPSConnection("localhost", int(sys.argv[2]), context=CLIENT_TLS)
        pebble.request(self.command, self.path, self.rfile.read(int(self.headers.get("content-length", 0))), dict(self.headers))
        response = pebble.getresponse()
        body = response.read()
        pebble.close()
        fault = (DIRECTORY / "fault").read_text()
        self.send_response_only(503 if fault and self.path.startswith(fault) and response.status < 300 else response.status)
        for name, value in response.getheaders():
            if name.lower() not in ("content-length", "transfer-encoding"):
                self.send_header(name, value)
        self.send_header("content-length", str(len(body)))
        self.send_header("connection", "close")
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_HEAD = do_POST = forward


def main() -> None:
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(DIRECTORY / "pebble/tls.crt", DIRECTORY / "pebble/tls.key")
    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Proxy)
    server.socket = tls.wrap_socket(server.socket, server_side=True)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    print(server.server_port, flush=True)
    sys.stdin.read()


main()
