"""Runs aiosmtpd on the loopback for MailServer.swift: mailserver.py DIRECTORY MODE

Prints its port, stores each mail as DIRECTORY/mail-N.json, and ends with its input. A transaction takes two recipients.
DIRECTORY/responses.json maps a recipient, or MAIL or DATA, to the response that replaces the usual one,
and DELAY to the seconds before the response to the final dot.
"""

import asyncio
import email
import email.message
import email.policy
import itertools
import json
import os
import pathlib
import ssl
import sys
from collections.abc import Iterator
from typing import Any

from aiosmtpd.smtp import SMTP, AuthResult, Envelope, LoginPassword, Session

DIRECTORY: pathlib.Path = pathlib.Path(sys.argv[1])
MODE: str = sys.argv[2]
NUMBERS: Iterator[int] = itertools.count()


def response(key: str) -> str | None:
    return json.loads((DIRECTORY / "responses.json").read_bytes()).get(key)


def body(mail: email.message.EmailMessage, subtype: str) -> str | None:
    part = mail.get_body((subtype,))
    return None if part is None else part.get_content().replace("\r\n", "\n")


class Handler:
    def __init__(self) -> None:
        self.connection: int = next(NUMBERS)

    async def handle_MAIL(self, server: SMTP, session: Session, envelope: Envelope, address: str, options: list[str]) -> str:
        if failure := response("MAIL"):
            return failure
        envelope.mail_from = address
        return "250 OK"

    async def handle_RCPT(self, server: SMTP, session: Session, envelope: Envelope, address: str, options: list[str]) -> str:
        if failure := response(address):
            return failure
        if len(envelope.rcpt_tos) == 2:
            return "452 4.5.3 too many recipients"
        envelope.rcpt_tos.append(address)
        return "250 OK"

    async def handle_DATA(self, server: SMTP, session: Session, envelope: Envelope) -> str:
        await asyncio.sleep(float(response("DELAY") or 0))
        if failure := response("DATA"):
            return failure
        mail = email.message_from_string(envelope.original_content.decode(), policy=email.policy.strict)
        draft: pathlib.Path = DIRECTORY / "draft"
        draft.write_text(json.dumps({
            "to": envelope.rcpt_tos, "headers": dict(mail.items()), "subject": mail["Subject"],
            "text": body(mail, "plain") or "", "html": body(mail, "html"), "connection": self.connection,
            "isEncrypted": server.transport.get_extra_info("ssl_object") is not None}))
        draft.rename(DIRECTORY / f"mail-{next(NUMBERS):06}.json")
        return "250 OK"


def authenticate(server: SMTP, session: Session, envelope: Envelope, mechanism: str, login: LoginPassword) -> AuthResult:
    return AuthResult(success=login == (b"apus@example.com", b"p@ss/+:%"), handled=False)


async def main() -> None:
    loop = asyncio.get_running_loop()
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(DIRECTORY / "server.pem")
    secure: dict[str, Any] = dict(auth_required=True, authenticator=authenticate, enable_SMTPUTF8=True)
    options: dict[str, Any] = {
        "plain": {},
        "startTLS": dict(secure, tls_context=tls, require_starttls=True, auth_exclude_mechanism=["LOGIN"]),
        "implicitTLS": dict(secure, auth_require_tls=False, auth_exclude_mechanism=["PLAIN"]),
    }[MODE]
    server = await loop.create_server(lambda: SMTP(Handler(), hostname="mail", **options), "127.0.0.1", 0,
                                      ssl=tls if MODE == "implicitTLS" else None)
    print(server.sockets[0].getsockname()[1], flush=True)
    # aiosmtpd logs each failed handshake and login, which tests cause on purpose.
    sys.stderr = open(os.devnull, "w")
    await loop.run_in_executor(None, sys.stdin.read)
    os._exit(0)


asyncio.run(main())
