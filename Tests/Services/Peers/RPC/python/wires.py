"""Arith.Multiply in Python, by REST and JSON-RPC 2.0, gRPC, and net/rpc with JSON. It prints the three ports, and ends with its input."""

import json
import os
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from http.server import BaseHTTPRequestHandler, HTTPServer
from socketserver import StreamRequestHandler, TCPServer

import grpc
from google.protobuf.duration_pb2 import Duration
from google.protobuf.wrappers_pb2 import Int64Value
from jsonrpcserver import Success, dispatch


def multiply(a, b):
    return a * b


class HTTP(BaseHTTPRequestHandler):
    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        if self.path == "/Arith/Multiply":
            answer = json.dumps(multiply(**json.loads(body)))
        else:
            answer = dispatch(body.decode(), {"Arith.Multiply": lambda a, b: Success(multiply(a, b))})
        self.send_response_only(200)
        self.send_header("Content-Length", len(answer))
        self.end_headers()
        self.wfile.write(answer.encode())


class NetRPC(StreamRequestHandler):
    def handle(self):
        for call in map(json.loads, self.rfile):
            self.wfile.write(json.dumps({"id": call["id"], "result": multiply(**call["params"][0]), "error": None}).encode())


def serve(server):
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return server.server_address[1]


# Duration is a generated message with two integers.
method = grpc.unary_unary_rpc_method_handler(
    lambda pair, _: Int64Value(value=multiply(pair.seconds, pair.nanos)), Duration.FromString, Int64Value.SerializeToString)
by_grpc = grpc.server(ThreadPoolExecutor(1), [grpc.method_handlers_generic_handler("Arith", {"Multiply": method})])
port = by_grpc.add_insecure_port("127.0.0.1:0")
by_grpc.start()
print(serve(HTTPServer(("127.0.0.1", 0), HTTP)), port, serve(TCPServer(("127.0.0.1", 0), NetRPC)), flush=True)
sys.stdin.read()
os._exit(0)
