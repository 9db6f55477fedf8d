"""JSON-RPC 2.0 of others: jsonrpcclient calls our service, jsonrpcserver serves our client.

jsonrpc_peer.py client HTTP-PORT TCP-PORT
jsonrpc_peer.py server              prints "port N"; ends with its input
jsonrpc_peer.py openapi HTTP-PORT   validates the description of the service
"""

import json
import os
import socket
import sys
import threading
import urllib.request
from http.server import HTTPServer


def post(port, body):
    request = urllib.request.Request(
        f"http://127.0.0.1:{port}/rpc", json.dumps(body).encode(), {"Content-Type": "application/json"}
    )
    with urllib.request.urlopen(request, timeout=30) as answer:
        return answer.status, answer.read()


def client(http_port, tcp_port):
    from jsonrpcclient import Error, Ok, notification, parse, parse_json, request, request_uuid

    stream = socket.create_connection(("127.0.0.1", tcp_port), timeout=30).makefile("rw")

    def by_http(body):
        status, text = post(http_port, body)
        assert status == 200, status
        return parse_json(text)

    def by_tcp(body):
        stream.write(json.dumps(body))
        stream.flush()
        return parse_json(stream.readline())

    for call in (by_http, by_tcp):
        by_place = call(request("Arith.Multiply", params=(6, 7)))
        assert isinstance(by_place, Ok) and by_place.result == 42, by_place
        named = request_uuid("Arith.Divide", params={"b": 5, "a": 17})
        answer = call(named)
        assert list(answer.result.values()) == [3, 2] and answer.id == named["id"], answer

        wrong = call(request("Arith.Multiply", params={"a": 6, "b": "7"}))
        assert isinstance(wrong, Error) and (wrong.code, wrong.data["field"]) == (-32602, "b"), wrong
        refused = call(request("Arith.Divide", params=(1, 0)))
        assert isinstance(refused, Error) and (refused.code, refused.data["status"]) == (409, 409), refused
        unknown = call(request("Arith.Add", params=(1, 2)))
        assert isinstance(unknown, Error) and unknown.code == -32601, unknown

        calls = [request("Arith.Multiply", params=(i, i)) for i in range(50)]
        answers = call(calls + [notification("Arith.Multiply", params=(1, 1))])
        assert sorted(answer.result for answer in answers) == [i * i for i in range(50)]

    assert post(http_port, notification("Arith.Multiply", params=(1, 1))) == (204, b"")
    assert parse({"jsonrpc": "2.0", "result": 1, "id": 1}) == Ok(1, 1)


def server():
    from jsonrpcserver import Error, InvalidParams, Success, method
    from jsonrpcserver.server import RequestHandler

    @method(name="Arith.Multiply")
    def multiply(a, b):
        return Success(a * b)

    @method(name="Arith.Divide")
    def divide(a, b):
        if a < 0:
            return InvalidParams("a is negative")
        return Success({"quotient": a // b, "remainder": a % b}) if b else Error(409, "Division by zero")

    RequestHandler.log_message = lambda *_: None
    listener = HTTPServer(("127.0.0.1", 0), RequestHandler)
    threading.Thread(target=listener.serve_forever, daemon=True).start()
    print("port", listener.server_port, flush=True)
    sys.stdin.read()
    os._exit(0)


def openapi(port):
    from openapi_spec_validator import OpenAPIV31SpecValidator, validate

    with urllib.request.urlopen(f"http://127.0.0.1:{port}/openapi.json", timeout=30) as answer:
        document = json.load(answer)
    validate(document, cls=OpenAPIV31SpecValidator)
    assert "/Arith/Multiply" in document["paths"], document


if __name__ == "__main__":
    {"client": client, "server": server, "openapi": openapi}[sys.argv[1]](*map(int, sys.argv[2:]))
    print("passed")
