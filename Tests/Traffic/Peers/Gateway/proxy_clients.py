"""Foreign clients of the gateway: CASE CLEARTEXT-PORT TLS-PORT FOLDER-OF-CERTIFICATES."""
import base64
import http.client
import json
import queue
import random
import socket
import ssl
import sys
import threading
from pathlib import Path

PLAIN, SECURE, FILES = int(sys.argv[2]), int(sys.argv[3]), Path(sys.argv[4])
PATIENCE = 120
LARGE = random.Random(1).randbytes(3 << 20)
TRUST = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
TRUST.load_verify_locations(FILES / "authority")


def dial(port, first=b"", session=None):
    connection = socket.create_connection(("127.0.0.1", port), PATIENCE)
    connection.sendall(first)
    return TRUST.wrap_socket(connection, server_hostname="localhost", session=session) if port == SECURE else connection


def failure(kind, attempt):
    try:
        attempt()
    except kind as error:
        return error
    raise AssertionError("it did not fail")


def grpcio():
    import grpc
    options = [("grpc.enable_http_proxy", 0), ("grpc.ssl_target_name_override", "localhost")]
    trust = grpc.ssl_channel_credentials((FILES / "authority").read_bytes())
    for service, channel in [("calls", grpc.secure_channel(f"ipv4:127.0.0.1:{SECURE}", trust, options)),
                             ("calls_tls", grpc.insecure_channel(f"ipv4:127.0.0.1:{PLAIN}", options))]:
        unary, metadata = channel.unary_unary(f"/{service}/Unary"), (("my-text", "a b"), ("my-bin", b"\0\xff"))
        reply, call = unary.with_call(LARGE, PATIENCE, metadata)
        assert reply == LARGE and call.trailing_metadata() == metadata
        assert all(call.result() == b"%d" % n for n, call in [(n, unary.future(b"%d" % n, PATIENCE)) for n in range(150)])
        error = failure(grpc.RpcError, lambda: unary(b"fail", PATIENCE))
        assert (error.code().name, error.details()) == ("NOT_FOUND", "no such thïng"), error
        assert channel.stream_unary(f"/{service}/Sum")(iter([b"x" * 50_000] * 40), PATIENCE) == b"2000000"

        said = queue.Queue()
        heard = channel.stream_stream(f"/{service}/Chat")(iter(said.get, None), PATIENCE)
        for word in b"one", b"", b"three":
            said.put(word)
            assert next(heard) == word
        said.put(None)
        assert list(heard) == []

        watch = channel.unary_stream(f"/{service}/Watch")(b"")
        assert next(watch) == b"watching" and watch.cancel()
        assert channel.unary_unary(f"/{service}/AwaitCancel")(b"") == b"1"
        for path, code in ("/unrouted/A", "UNIMPLEMENTED"), ("/web/A", "UNAVAILABLE"):
            error = failure(grpc.RpcError, lambda: channel.unary_unary(path)(b"", PATIENCE))
            assert error.code().name == code and "gateway" in error.details(), error
        channel.close()


def websockets():
    from websockets import ConnectionClosed, InvalidStatus
    from websockets.sync.client import connect
    for url, more in (f"ws://127.0.0.1:{PLAIN}", {}), (f"wss://127.0.0.1:{SECURE}", {"ssl": TRUST, "server_hostname": "localhost"}):
        more |= {"proxy": None, "max_size": None, "open_timeout": PATIENCE, "ping_interval": None, "compression": None}
        with connect(url + "/sockets", **more) as connection:
            for message in "grüße", LARGE, "":
                connection.send(message)
                assert connection.recv(PATIENCE) == message
            assert connection.ping().wait(PATIENCE)
            connection.send("close")
            assert failure(ConnectionClosed, lambda: connection.recv(PATIENCE)).rcvd.code == 4000
        assert failure(InvalidStatus, lambda: connect(url + "/sockets/denied", **more).__enter__()).response.status_code == 403


class UnbufferedResponse(http.client.HTTPResponse):
    """With a buffer, http.client loses the first bytes of a tunnel if they arrive together with the response."""

    def __init__(self, connection, **more):
        super().__init__(connection, **more)
        self.fp = self.fp.detach()


def tunnel():
    client = http.client.HTTPConnection("127.0.0.1", PLAIN, PATIENCE)
    client.response_class = UnbufferedResponse
    client.set_tunnel("echo.test", 7)
    client.connect()
    threading.Thread(target=lambda: (client.sock.sendall(LARGE), client.sock.shutdown(socket.SHUT_WR))).start()
    assert client.sock.makefile("rb").read() == b"hello;" + LARGE + b";bye"
    with dial(SECURE) as connection:
        connection.sendall(b"CONNECT echo.test:7 HTTP/1.1\r\nHost: echo.test:7\r\n\r\nearly\n")
        assert any(line == b"hello;early\n" for line in connection.makefile("rb"))


def seen_by_service(connection):
    connection.sendall(b"GET /web HTTP/1.1\r\nHost: localhost\r\nClient-Cert: forged\r\n\r\n")
    response = http.client.HTTPResponse(connection)
    response.begin()
    return json.load(response)


def identities():
    """The TLS listener expects the PROXY protocol and a certificate."""
    header = b"PROXY TCP4 192.0.2.7 127.0.0.1 1234 443\r\n"
    assert "client-cert" not in seen_by_service(dial(PLAIN))
    failure(OSError, lambda: seen_by_service(dial(SECURE, header)))
    TRUST.load_cert_chain(FILES / "client", FILES / "client.key")
    failure(OSError, lambda: seen_by_service(dial(SECURE)))
    certificate, session = base64.b64encode(ssl.PEM_cert_to_DER_cert((FILES / "client").read_text())).decode(), None
    for resumes in False, True:
        with dial(SECURE, header, session) as connection:
            seen = seen_by_service(connection)
            assert (seen["client-cert"], seen["x-forwarded-for"]) == ([f":{certificate}:"], ["192.0.2.7"]), seen
            assert connection.session_reused == resumes
            session = connection.session


def chromium():
    sys.path.append(str(Path(__file__).parents[3] / "System/Peers/Dialects"))
    import browser
    with browser.chromium(SECURE) as page:
        page.call("/timeouts", script=PATIENCE * 1000)
        page.call("/goog/cdp/execute", cmd="Security.setIgnoreCertificateErrors", params={"ignore": True})
        page.open(f"https://127.0.0.1:{SECURE}/web")
        page.sees('"via": ["2 apus"]', '"x-forwarded-proto": ["https"]')
        page.evaluate("(document.cookie = 'a=1', document.cookie = 'b=2')")
        assert page.evaluate("fetch('/web').then(r => r.json())")["cookie"] == ["a=1; b=2"]
        assert page.evaluate("""Promise.all([...Array(20).keys()].map(n =>
            fetch('/web', {method: 'POST', body: 'n' + n}).then(r => r.text())))""") == [f"n{n}" for n in range(20)]
        assert page.evaluate("""new Promise(done => {
            const socket = new WebSocket(`wss://${location.host}/sockets`);
            socket.onopen = () => socket.send('hello');
            socket.onmessage = socket.onerror = event => done(event.data);
        })""") == "hello"


globals()[sys.argv[1]]()
