"""Calls the service test.Numbers with messages that are described by a file, or by the server itself.

usage: numbers_client.py PORT [FILE]     FILE: what protoc --include_imports --descriptor_set_out writes
"""

import sys

import grpc
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory


def pool_of(channel, path):
    if not path:
        from grpc_reflection.v1alpha.proto_reflection_descriptor_database import ProtoReflectionDescriptorDatabase

        database = ProtoReflectionDescriptorDatabase(channel)
        assert "test.Numbers" in database.get_services()
        return descriptor_pool.DescriptorPool(database)
    pool = descriptor_pool.DescriptorPool()
    with open(path, "rb") as file:
        for description in descriptor_pb2.FileDescriptorSet.FromString(file.read()).file:
            pool.Add(description)
    return pool


def main(port, path=None):
    channel = grpc.insecure_channel(f"127.0.0.1:{port}")
    service = pool_of(channel, path).FindServiceByName("test.Numbers")

    def method(name, kind):
        found = service.methods_by_name[name]
        take, give = (message_factory.GetMessageClass(side) for side in (found.input_type, found.output_type))
        call = getattr(channel, kind)(
            f"/test.Numbers/{name}", request_serializer=take.SerializeToString, response_deserializer=give.FromString)
        return take, lambda value: call(value, timeout=20)

    factors, multiply = method("Multiply", "unary_unary")
    assert multiply(factors(a=6, b=-7)).value == -42
    number, total = method("Sum", "stream_unary")
    assert total(number(value=n) for n in range(101)).value == 5050
    number, count = method("Count", "unary_stream")
    assert [n.value for n in count(number(value=4))] == [0, 1, 2, 3]
    number, double = method("Double", "stream_stream")
    assert [n.value for n in double(number(value=n) for n in range(5))] == [0, 2, 4, 6, 8]

    everything, echo = method("Echo", "unary_unary")
    sent = everything(flag=True, count=4294967295, ratio=0.5, text="ü", bytes=b"\0", size=1, limit=0)
    sent.at.FromMilliseconds(1500)
    sent.part.parts.add(name="inner")
    sent.list.add()
    sent.map["key"].name = "value"
    sent.grid.add(value=[1, 2])
    sent.grid.add()
    got = echo(sent)
    assert got == sent, f"{got}\nis not\n{sent}"
    assert got.HasField("limit") and not got.HasField("note")

    factors, divide = method("Divide", "unary_unary")
    try:
        divide(factors(a=1))
        raise AssertionError("divided by zero")
    except grpc.RpcError as error:
        assert error.code() == grpc.StatusCode.INVALID_ARGUMENT, error
        assert error.details() == "b must not be 0: 1 ÷ 0", error
        details = dict(error.trailing_metadata())["grpc-status-details-bin"]
        assert b"application/problem+json" in details and b"urn:apus:problem:division" in details
    print("passed")


main(*sys.argv[1:])
