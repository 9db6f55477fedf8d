"""Serves pages of metrics on two ports, which it prints, until its input ends."""

import functools
import gzip
import http.server
import sys
import threading
import time
import urllib.parse

TEXT: str = """\
# HELP sold_total Things \\\\ sold.\\nIn all.
# TYPE sold_total counter
sold_total{what="n\\"ö\\x",job="own",exported_job="taken",instance="",empty=""} 3
# TYPE wait_seconds summary
wait_seconds{quantile="0.5"} 0.25
wait_seconds{quantile="1"} NaN
wait_seconds_sum 1.5
wait_seconds_count 4
# TYPE size histogram
size_bucket{le="1.0"} 1
size_bucket{le="5"} 3
size_bucket{le="1e+06"} 3
size_bucket{le="+Inf"} 4
size_sum 20.5
size_count 4
# TYPE partial histogram
partial_bucket{le="2.0"} 1
partial_bucket{le="+Inf"} 2
camelCase:untyped 1e-5
stamped 7 SECOND250
"""
OPEN_METRICS: str = """\
# TYPE calls counter
# HELP calls The \\"calls\\".
calls_total 5 # {traceID="abc"} 1.0
calls_created 1700000000.5
# TYPE time_seconds histogram
# UNIT time_seconds seconds
time_seconds_bucket{le="0.5"} 1 # {trace_id="def"} 0.25 SECOND.5
time_seconds_bucket{le="+Inf"} 2
time_seconds_count 2
time_seconds_sum 3
# TYPE build info
build_info{version="1 # 2"} 1
stamped 7 SECOND.25
# EOF
"""
PAGES: dict[str, str] = {"/metrics/": TEXT, "/open": OPEN_METRICS}
ended: threading.Event = threading.Event()


@functools.cache
def started() -> int:
    """Returns a second before the first request: Prometheus sends no sample from before its own start."""
    return int(time.time()) - 1


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        path, _, query = self.path.partition("?")
        headers: dict[str, str] = {}
        if path in ("/metrics", "/redirect", "/loop"):
            headers["Location"] = {"/metrics": "metrics/", "/redirect": urllib.parse.unquote(query), "/loop": "/loop"}[path]
        elif path == "/end":
            ended.set()
        text = PAGES.get(path, "").replace("SECOND", str(started()))
        if path == "/authorization":
            text = f'seen{{authorization="{self.headers.get("Authorization", "none")}"}} 1\n'
        elif path == "/metrics/":
            text += f"clock {time.time() - started()}\n" + ("" if ended.is_set() else "fleeting 1\n")
        body = text.encode()
        if path == "/open":
            assert "openmetrics" in self.headers["Accept"] and "gzip" in self.headers["Accept-Encoding"]
            headers = {"Content-Type": "application/openmetrics-text; version=1.0.0", "Content-Encoding": "gzip"}
            body = gzip.compress(body)
        self.send_response(307 if "Location" in headers else 200)
        for name, value in ({"Content-Type": "text/plain; version=0.0.4", "Content-Length": str(len(body))} | headers).items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, format: str, *arguments: object) -> None:
        pass


servers: list[http.server.HTTPServer] = [http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) for _ in range(2)]
for server in servers:
    threading.Thread(target=server.serve_forever, daemon=True).start()
print(*(server.server_port for server in servers), flush=True)
sys.stdin.read()
