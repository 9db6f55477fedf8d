"""Calls Examples/Arith by gRPC: methods of all four kinds, described by the server or by a file.

usage: arith_client.py PORT [FILE]     FILE: what protoc --include_imports --descriptor_set_out writes
"""

import sys

import grpc
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory
from grpc_reflection.v1alpha.proto_reflection_descriptor_database import ProtoReflectionDescriptorDatabase


def pool_of(channel, path):
    if not path:
        database = ProtoReflectionDescriptorDatabase(channel)
        services = set(database.get_services())
        assert {"Arith", "User", "grpc.health.v1.Health"} <= services
        pool = descriptor_pool.DescriptorPool(database)
        assert {pool.FindServiceByName(name).full_name for name in services} == services
        return pool
    pool = descriptor_pool.DescriptorPool()
    with open(path, "rb") as file:
        for description in descriptor_pb2.FileDescriptorSet.FromString(file.read()).file:
            pool.Add(description)
    return pool


def main(port, path=None):
    channel = grpc.insecure_channel(f"127.0.0.1:{port}")
    pool = pool_of(channel, path)

    def method(name, kind):
        found = pool.FindMethodByName(name)
        take, give = (message_factory.GetMessageClass(side) for side in (found.input_type, found.output_type))
        call = getattr(channel, kind)(
            "/" + name.replace(".", "/"), request_serializer=take.SerializeToString,
            response_deserializer=give.FromString)
        return take, lambda value: call(value, timeout=20)

    factors, multiply = method("Arith.Multiply", "unary_unary")
    assert multiply(factors(a=6, b=7)).value == 42
    factors, divide = method("Arith.Divide", "unary_unary")
    quotient = divide(factors(a=17, b=5))
    assert (quotient.quo, quotient.rem) == (3, 2)
    try:
        divide(factors(a=1))
        raise AssertionError("divided by zero")
    except grpc.RpcError as error:
        assert (error.code(), error.details()) == (grpc.StatusCode.ABORTED, "divide by zero"), error
    number, total = method("Arith.Sum", "stream_unary")
    assert total(number(value=n) for n in range(101)).value == 5050
    number, totals = method("Arith.Totals", "stream_stream")
    assert [n.value for n in totals(number(value=n) for n in range(5))] == [0, 1, 3, 6, 10]
    nothing, users = method("User.List", "unary_stream")
    assert [user.name for user in users(nothing())] == ["Ada", "Grace"]
    print("passed")


main(*sys.argv[1:])
