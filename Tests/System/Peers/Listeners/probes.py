"""The checks of one listener, as a caller without credentials. Each raises `AssertionError` if that caller gets too much."""

import contextlib
import http.client
import socket
import ssl
import struct
from typing import NamedTuple

# A second address of the test's own network namespace, which the programs do not take for the loopback.
OUTSIDE = "192.0.2.1"
TIMEOUT_SECONDS = 60
TLS_ALERT = b"\x15\x03"
SETTINGS_ACK = b"\0\0\0\4\1\0\0\0\0"
JSON_RPC = '{"jsonrpc": "2.0", "id": 1, "method": "Seats.Price", "params": "A1"}'

# One or more requests for each kind of data that a server of Apus has. A server that lacks the path responds with 404.
GUARDED = [
    ("GET", "/metrics", ""), ("POST", "/rpc", JSON_RPC), ("GET", "/bookings", ""), ("GET", "/mails", ""), ("GET", "/admin/orders", ""),
    ("GET", "/internal/orders/recent", ""), ("GET", "/internal/settings", ""), ("GET", "/traffic", ""),
    ("GET", "/settings", ""), ("GET", "/instances", ""), ("GET", "/logs", ""), ("GET", "/api/v1/query?query=up", ""),
    ("POST", "/v1/traces", "{}"), ("POST", "/-/reload", ""),
    ("GET", "/v1/catalog/services", ""), ("PUT", "/v1/kv/key", "1"), ("PUT", "/v1/agent/service/register", '{"Name": "payment"}'),
    ("GET", "/eureka/apps", ""), ("POST", "/nacos/v1/ns/instance?serviceName=payment&ip=127.0.0.1&port=1", ""),
    ("POST", "/nacos/v1/cs/configs?group=order&dataId=application.properties&content=a%3D1", ""),
    ("GET", "/spring/order/default", ""), ("GET", "/apus/config/default/order/default", ""),
]
# A read and a write for each compatibility API that has them. Each succeeds with a token, in this order.
DIALECTS = [
    ("PUT", "/v1/agent/service/register", '{"Name": "payment", "Port": 1}'), ("GET", "/v1/catalog/services", ""),
    ("GET", "/v1/health/service/payment", ""), ("GET", "/v1/agent/self", ""), ("PUT", "/v1/kv/key", "1"), ("GET", "/v1/kv/key", ""),
    ("PUT", "/v1/session/create", "{}"), ("PUT", "/v1/txn", '[{"KV": {"Verb": "get", "Key": "key"}}]'),
    ("POST", "/eureka/apps/STOCK", '{"instance": {"instanceId": "a", "app": "STOCK", "hostName": "a", "ipAddr": "127.0.0.1", "port": {"$": 1}}}'),
    ("GET", "/eureka/apps", ""),
    ("POST", "/nacos/v1/ns/instance?serviceName=cart&ip=127.0.0.1&port=1", ""), ("GET", "/nacos/v2/ns/instance/list?serviceName=cart", ""),
    ("POST", "/nacos/v1/cs/configs?group=order&dataId=application.properties&content=a%3D1", ""),
    ("GET", "/nacos/v1/cs/configs?group=order&dataId=application.properties", ""),
    ("GET", "/configs/order/default/application", ""), ("GET", "/configfiles/json/order/default/application", ""),
    ("GET", "/spring/order/default", ""), ("GET", "/apus/config/default/order/default", ""),
]
# The first bytes of a client of HTTP/1.1, HTTP/2, JSON-RPC over TCP, frames and net/rpc.
GREETINGS = [
    b"GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n", b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0", JSON_RPC.encode() + b"\n",
    b"\0APUS/1\n", b"\x2f\xff\x81\x03\x01\x01\x07Request\x01\xff\x82\0",
]


class Listener(NamedTuple):
    protocol: str
    host: str
    port: int

    @property
    def address(self):
        """A caller comes from beyond the loopback if the listener allows that."""
        return OUTSIDE if self.host in ("0.0.0.0", "::") else self.host, self.port


def status(listener, method, path, body="", headers=None):
    with contextlib.closing(http.client.HTTPConnection(*listener.address, timeout=TIMEOUT_SECONDS)) as connection:
        connection.request(method, path, body.encode() or None, {"content-type": "application/json"} | (headers or {}))
        return connection.getresponse().status


def reply(connection, request):
    """Returns the first bytes of the response, which are none if the server closes the connection."""
    with connection, contextlib.suppress(ConnectionError, ssl.SSLError):
        connection.sendall(request)
        return connection.recv(65536)
    return b""


def connect(listener):
    return socket.create_connection(listener.address, TIMEOUT_SECONDS)


def connect_with_tls(listener, certificate=None, name=None):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    if certificate:
        context.load_cert_chain(certificate)
    return context.wrap_socket(connect(listener), server_hostname=name)


def public_routes_and_health(listener, but=()):
    for method, path, body in GUARDED:
        code = status(listener, method, path, body)
        assert code >= 400 or path in but, f"{method} {path} gets {code}"


def dialects_with_token(listener):
    public_routes_and_health(listener)
    for method, path, body in DIALECTS:
        for token in None, "a-token-of-another-server":
            code = status(listener, method, path, body, token_headers(token))
            assert code in (401, 403), f"{method} {path} gets {code}"


def dialects_admit(listener, token):
    """Shows that the requests of `dialects_with_token` lack nothing but the token."""
    for method, path, body in DIALECTS:
        code = status(listener, method, path, body, token_headers(token))
        assert code < 300, f"{method} {path} gets {code}"


def token_headers(token):
    return {"authorization": f"Bearer {token}", "accessToken": token} if token else {}


def public_on_the_loopback(listener):
    """A `ServiceHost` with only public methods, which may be served at `/rpc` too."""
    local_tool(listener)
    public_routes_and_health(listener, but=["/rpc"])


def admin_on_the_loopback(listener):
    """The gateway shows its routing to its own machine."""
    local_tool(listener)
    public_routes_and_health(listener, but=["/traffic"])


def tls(listener):
    for greeting in GREETINGS:
        response = reply(connect(listener), greeting)
        assert not response or response.startswith(TLS_ALERT), f"{greeting!r} gets {response[:80]!r}"


def tls_with_credentials(listener):
    tls(listener)
    with contextlib.suppress(ssl.SSLError, ConnectionError):
        for greeting in GREETINGS:
            response = reply(connect_with_tls(listener), greeting)
            assert not response, f"over TLS, {greeting!r} gets {response[:80]!r}"


def raft_with_secret(listener):
    """It sends nothing in plaintext, and completes no TLS handshake without the pre-shared key."""
    tls(listener)
    with contextlib.suppress(ssl.SSLError, ConnectionError), connect_with_tls(listener):
        raise AssertionError("a handshake without the secret succeeds")


def private_port(listener):
    """It serves health in plaintext. All else needs the installation's secret, or an identity of the mesh."""
    assert status(listener, "GET", "/livez") == 200, "it is not alive"
    for method, path, body in GUARDED:
        assert status(listener, method, path, body) == 401, f"{method} {path} does not get 401"
    for greeting in GREETINGS[2:]:
        connection = connect(listener)
        connection.sendall(greeting + b"\r\n\r\n")
        response = reply(connection, b"")
        assert not response or response.startswith(b"HTTP/1.1 4"), f"{greeting!r} gets {response[:80]!r}"
    for name in "seats.http", "seats.rpc", "order.http", "order.rpc", "mailer-1.events":
        with contextlib.suppress(ssl.SSLError, ConnectionError):
            response = reply(connect_with_tls(listener, name=name), GREETINGS[0])
            assert not response, f"over TLS, {name} responds with {response[:80]!r}"


def mesh_without_plaintext(listener):
    assert status(listener, "GET", "/") == 403, "a request in plaintext does not get 403"


def proxy_with_password(listener):
    local_tool(listener)
    for method, target in ("GET", "http://payment/"), ("CONNECT", "payment:80"):
        for headers in {}, {"proxy-authorization": "Basic YXB1czo="}:
            assert status(listener, method, target, headers=headers) == 407, f"{method} does not get 407"


def only_redirected_connections(listener):
    """A transparent sidecar closes the connections that are made directly to its port for outbound calls."""
    local_tool(listener)
    response = reply(connect(listener), GREETINGS[0])
    assert not response, f"a request gets {response[:80]!r}"


def local_tool(listener):
    """A server for the programs of one machine. Another mode shows that it is closed on any other address."""
    assert listener.host in ("127.0.0.1", "::1"), "it is not on the loopback"


def etcd(listener):
    """The control plane keeps etcd's defaults, which are the loopback and no authentication."""
    local_tool(listener)


def http2_frame(kind, flags, stream, payload):
    return struct.pack(">I", len(payload))[1:] + struct.pack(">BBI", kind, flags, stream) + payload


def grpc_request(path, message, stream, ends=True):
    fields = {":method": "POST", ":scheme": "http", ":path": path, ":authority": "localhost", "content-type": "application/grpc", "te": "trailers"}
    block = b"".join(b"\0" + bytes([len(name)]) + name.encode() + bytes([len(value)]) + value.encode() for name, value in fields.items())
    return http2_frame(1, 4, stream, block) + http2_frame(0, int(ends), stream, struct.pack(">BI", 0, len(message)) + message)


def read_until(connection, *texts):
    received = b""
    while not any(text in received for text in texts):
        data = connection.recv(65536)
        assert data, f"the connection ended after {received!r}"
        received += data
    return received


def otlp_with_token(listener):
    with connect(listener) as connection:
        export = grpc_request("/opentelemetry.proto.collector.trace.v1.TraceService/Export", b"", 1)
        connection.sendall(GREETINGS[1] + SETTINGS_ACK + export)
        # The last frame has the flags END_STREAM and END_HEADERS, and the status UNAUTHENTICATED as the literal "16".
        received = read_until(connection, http2_frame(1, 5, 1, b"")[3:])
        assert b"\00216" in received, f"an export gets {received!r}"


def nacos_with_token(listener):
    def field(number, value):
        return bytes([number << 3 | 2, len(value)]) + value

    def payload(kind, body):
        return field(2, field(3, kind)) + field(3, field(2, body))

    with connect(listener) as connection:
        setup = payload(b"ConnectionSetupRequest", b'{"abilityTable": {}}')
        connection.sendall(GREETINGS[1] + SETTINGS_ACK + grpc_request("/BiRequestStream/requestBiStream", setup, 1, ends=False))
        read_until(connection, b"SetupAckRequest")
        requests = {3: (b"ConfigPublishRequest", b'{"group": "order", "dataId": "a.txt", "content": "a"}'), 5: (b"ServiceListRequest", b"{}")}
        for stream, (kind, body) in requests.items():
            connection.sendall(grpc_request("/Request/request", payload(kind, body), stream))
            response = read_until(connection, b"resultCode")
            assert b'"errorCode":403' in response, f"{kind!r} gets {response!r}"


def dns_code(listener):
    query = struct.pack(">6H", 1, 0, 1, 0, 0, 0) + b"\7payment\7service\4apus\0" + struct.pack(">2H", 1, 1)
    if listener.protocol == "tcp":
        return reply(connect(listener), struct.pack(">H", len(query)) + query)[5] & 15
    connection = socket.socket(type=socket.SOCK_DGRAM)
    connection.settimeout(TIMEOUT_SECONDS)
    connection.connect(listener.address)
    return reply(connection, query)[3] & 15


def dns_without_registry(listener):
    assert dns_code(listener) == 5, "a query for a service is not refused"
