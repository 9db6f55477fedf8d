"""An OpenID Connect provider at which everybody is logged in as Ada. It prints its port, and ends with its input."""

import json
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, urlencode, urlsplit

from joserfc import jwt
from joserfc.jwk import ECKey

key = ECKey.generate_key("P-256")


class Handler(BaseHTTPRequestHandler):
    def respond(self, document: object, status: int = 200, location: str = "") -> None:
        body = json.dumps(document).encode()
        self.send_response_only(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        if location:
            self.send_header("Location", location)
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self) -> None:
        url = urlsplit(self.path)
        query = dict(parse_qsl(url.query))
        if url.path == "/authorize":
            self.respond({}, 302, f"{query['redirect_uri']}?{urlencode({'code': 'code', 'state': query['state']})}")
        elif url.path == "/keys":
            self.respond({"keys": [key.as_dict(private=False)]})
        else:
            paths = {"issuer": "", "authorization_endpoint": "/authorize", "token_endpoint": "/token", "jwks_uri": "/keys"}
            urls = {name: issuer + path for name, path in paths.items()}
            self.respond({**urls, "id_token_signing_alg_values_supported": ["ES256"]})

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["Content-Length"]))
        user = {"sub": "7", "preferred_username": "ada", "email": "ada@example.com", "email_verified": True}
        token = jwt.encode({"alg": "ES256"}, {"iss": issuer, "aud": "app", "exp": int(time.time()) + 3600, **user}, key)
        self.respond({"access_token": "token", "token_type": "Bearer", "expires_in": 3600, "id_token": token})


server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
issuer = f"http://127.0.0.1:{server.server_port}"
threading.Thread(target=server.serve_forever, daemon=True).start()
print(server.server_port, flush=True)
sys.stdin.read()
