"""A participant on grpcio that answers each call with the status that its message names, and its metadata as the reply."""

import concurrent.futures
import sys

import grpc
from google.protobuf.wrappers_pb2 import StringValue


def answer(request, context):
    if request.value != "OK":
        context.abort(grpc.StatusCode[request.value], "as asked")
    fields = sorted(f"{name}={value}" for name, value in context.invocation_metadata() if name.startswith(("dtm-", "apus-")))
    return StringValue(value=" ".join(fields + [f"deadline={context.time_remaining() < 3600}"]))


server = grpc.server(concurrent.futures.ThreadPoolExecutor(2))
method = grpc.unary_unary_rpc_method_handler(answer, StringValue.FromString, StringValue.SerializeToString)
server.add_generic_rpc_handlers([grpc.method_handlers_generic_handler("test.Peer", {"Answer": method})])
port = server.add_insecure_port("127.0.0.1:0")
server.start()
print(port, flush=True)
sys.stdin.read()
