"""A service with OpenTelemetry's default sampler, which responds with whether it records the request.

It prints its port, and ends with its input.
"""

import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from opentelemetry.propagate import extract
from opentelemetry.sdk.trace import TracerProvider

tracer = TracerProvider().get_tracer("service")


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        caller = extract({name.lower(): value for name, value in self.headers.items()})
        with tracer.start_as_current_span("request", context=caller) as span:
            body = b"recorded" if span.is_recording() else b"dropped"
        self.send_response_only(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
threading.Thread(target=server.serve_forever, daemon=True).start()
print(server.server_port, flush=True)
sys.stdin.read()
