"""Calls the `calls` service of proxy_services.py through a GRPCRoute. Argument: the gateway's port."""
import sys

import grpc

GOLD = [("tier", "gold")]

with grpc.insecure_channel(f"127.0.0.1:{sys.argv[1]}", [("grpc.enable_http_proxy", 0)]) as channel:
    unary, total = channel.unary_unary("/calls/Unary"), channel.stream_unary("/calls/Sum")
    for metadata, rule in ([], None), (GOLD, "gold"):
        reply, call = unary.with_call(b"hello", metadata=metadata, timeout=120)
        assert (reply, dict(call.trailing_metadata()).get("my-rule")) == (b"hello", rule)
    assert unary.future(b"fail", timeout=120).code() == grpc.StatusCode.NOT_FOUND
    assert list(channel.stream_stream("/calls/Chat")(iter([b"a", b"b"]), timeout=120)) == [b"a", b"b"]
    assert total(iter([b"a", b"bc"]), metadata=GOLD, timeout=120) == b"3"
    unrouted = channel.unary_unary("/calls/Sum").future(b"a", timeout=120).code()
    assert unrouted == grpc.StatusCode.UNIMPLEMENTED, unrouted
