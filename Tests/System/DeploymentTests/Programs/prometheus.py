"""Answers /api/v1/query on $PORT as Prometheus does, for a few queries."""

import http.server
import json
import os
import urllib.parse


def vector(*values):
    return {"resultType": "vector", "result": [{"metric": {}, "value": [1.5, value]} for value in values]}


RESULTS = {
    'rate(errors{code=~"5.."}[1m]) + 0': vector("0.001", "0.2"),
    "nothing": vector(),
    "0/0": vector("NaN"),
    "1/0": {"resultType": "scalar", "result": [1.5, "+Inf"]},
    "up[1m]": {"resultType": "matrix", "result": []},
}


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        query = urllib.parse.parse_qs(urllib.parse.urlparse(self.path).query).get("query", [""])[0]
        known = query in RESULTS
        answer = {"status": "success", "data": RESULTS[query]} if known else {"status": "error", "error": "parse error"}
        self.send_response(200 if known else 400)
        self.end_headers()
        self.wfile.write(json.dumps(answer).encode())


http.server.HTTPServer(("127.0.0.1", int(os.environ["PORT"])), Handler).serve_forever()
