"""A webhook and two mail servers that keep what they get as files: receivers.py FOLDER

The webhook answers /503/503/200 with these statuses in turn, and /hang never. The first mail server asks for STARTTLS and a
login, the second knows neither. Prints the three ports, and ends with its input.
"""

import asyncio
import collections
import email
import email.policy
import http.server
import itertools
import json
import os
import ssl
import sys
import threading

from aiosmtpd.smtp import SMTP, AuthResult

folder, numbers, calls = sys.argv[1], itertools.count(), collections.Counter()


def keep(kind, value):
    name = f"{folder}/{kind}-{next(numbers):04}"
    with open(name + ".new", "w") as file:
        json.dump(value, file)
    os.rename(name + ".new", name + ".json")


class Webhook(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"])).decode()
        keep("webhook", {"path": self.path, "authorization": self.headers.get("Authorization", ""), "body": body})
        if self.path == "/hang":
            threading.Event().wait()
        statuses = self.path[1:].split("/")
        status = statuses[min(calls[self.path], len(statuses) - 1)]
        calls[self.path] += 1
        self.send_response(int(status))
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_):
        pass


class Mailbox:
    async def handle_RCPT(self, server, session, envelope, address, options):
        if address.startswith("gone@"):
            return "550 no such user"
        envelope.rcpt_tos.append(address)
        return "250 OK"

    async def handle_DATA(self, server, session, envelope):
        mail = email.message_from_bytes(envelope.content, policy=email.policy.strict)
        keep("mail", {"to": " ".join(envelope.rcpt_tos), "headers": " ".join(mail.keys()), "subject": mail["Subject"],
                      "text": mail.get_content().replace("\r\n", "\n"), "tls": str(session.ssl is not None)})
        return "250 OK"


def check(server, session, envelope, mechanism, login):
    return AuthResult(success=(login.login, login.password) == (b"apus", b"secret"), handled=False)


async def main():
    loop = asyncio.get_running_loop()
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(f"{folder}/server.pem")
    strict = dict(tls_context=tls, require_starttls=True, auth_required=True, authenticator=check)
    mail = [await loop.create_server(lambda options=options: SMTP(Mailbox(), hostname="mail", **options), "127.0.0.1", 0)
            for options in (strict, {})]
    webhook = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Webhook)
    threading.Thread(target=webhook.serve_forever, daemon=True).start()
    print(webhook.server_port, *(server.sockets[0].getsockname()[1] for server in mail), flush=True)
    await loop.run_in_executor(None, sys.stdin.read)
    os._exit(0)


sys.stderr = open(os.devnull, "w")
asyncio.run(main())
