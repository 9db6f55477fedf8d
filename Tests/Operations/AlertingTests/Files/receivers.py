"""A webhook that stores its requests as files: receivers.py DIRECTORY

It responds to /503/503/200 with these statuses in turn, to any other path with 200, and never to /hang. The parameters `body`
and `location` set the response's body and Location. Prints its port, and ends with its input.
"""

import collections
import http.server
import itertools
import json
import os
import sys
import threading
import urllib.parse

folder, numbers, calls = sys.argv[1], itertools.count(), collections.Counter()


def keep(kind, value):
    name = f"{folder}/{kind}-{next(numbers):04}"
    with open(name + ".new", "w") as file:
        json.dump(value, file)
    os.rename(name + ".new", name + ".json")


class Webhook(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"])).decode()
        headers: dict[str, str] = {name.lower(): value for name, value in self.headers.items()}
        keep("webhook", {"authorization": "", **headers, "method": self.command, "path": self.path, "body": body})
        if self.path == "/hang":
            threading.Event().wait()
        path, _, query = self.path.partition("?")
        parameters: dict[str, str] = dict(urllib.parse.parse_qsl(query))
        statuses = [part for part in path.split("/") if part.isdigit()] or ["200"]
        status = statuses[min(calls[self.path], len(statuses) - 1)]
        calls[self.path] += 1
        self.send_response(int(status))
        response: bytes = parameters.get("body", "").encode()
        self.send_header("Content-Length", str(len(response)))
        if "location" in parameters:
            self.send_header("Location", parameters["location"])
        self.end_headers()
        self.wfile.write(response)

    do_PUT = do_POST

    def log_message(self, *_):
        pass


sys.stderr = open(os.devnull, "w")
webhook = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Webhook)
threading.Thread(target=webhook.serve_forever, daemon=True).start()
print(webhook.server_port, flush=True)
sys.stdin.read()
os._exit(0)
