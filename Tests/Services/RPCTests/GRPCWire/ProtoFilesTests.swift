import ApusGRPC
import ApusRPC
import Foundation
import SwiftProtobuf
import TestSupport
import TestTiers
import Testing

/// The `.proto` of a service, as protoc and grpcio take it.
@Suite(.timeLimit(.minutes(1))) struct ProtoFilesTests {
    private static let client = ForeignProgram.tests.appending(path: "Network/Peers/GRPC/python/numbers_client.py").path

    @Test func `the text describes the service`() throws {
        let text = try #require(try ProtoFiles([GRPCNumbers.service]).texts["test.proto"])
        for line in [
            "package test;", "service Numbers {", "  rpc Sum(stream IntValue) returns (IntValue);",
            "  int64 a = 1;", "  google.protobuf.Timestamp at = 6;", "  map<string, Part> map = 10;",
            "  optional int64 limit = 12;", "  SIZE_VERY_LARGE = 1;",
        ] {
            #expect(text.contains(line), "\(line) in \(text)")
        }
    }

    /// - Returns: the file descriptor that protoc compiles from the text, which must match that of reflection.
    private func compile(_ services: [RPCService], into folder: TemporaryDirectory) async throws -> String {
        let files = try ProtoFiles(services)
        for (name, text) in files.texts { try text.write(toFile: folder.file(name), atomically: true, encoding: .utf8) }
        let set = folder.file("set")
        let protoc = try await ForeignProgram(
            ["protoc", "-I", folder.path, "--include_imports", "--descriptor_set_out=\(set)"]
                + files.texts.keys.sorted()
        ).outcome()
        try #require(protoc.status == 0 && protoc.output.isEmpty, "\(protoc.output)\n\(files.texts)")
        let read = try Google_Protobuf_FileDescriptorSet(serializedBytes: Data(contentsOf: URL(filePath: set)))
        let ours = try Google_Protobuf_FileDescriptorSet(serializedBytes: files.descriptors)
        for file in read.file {
            let own = try #require(ours.file.first { $0.name == file.name })
            #expect(file.textFormatString() == own.textFormatString())
        }
        return set
    }

    struct User: Codable, Sendable {
        struct Line: Codable, Sendable { var text: String }
        enum Kind: Int, Codable, CaseIterable, Sendable { case person = 1, robot = -2 }
        enum CodingKeys: String, CodingKey {
            case name = "first-name"
            case second = "2nd"
            case line, kind, friends, tags, entry, message
        }
        var name: String
        var second: Set<Int16>
        var line: Line
        var kind: Kind
        var friends: [User]?
        var tags: [Int: [String: Kind]]
        var entry: TagsEntry
        var message: Pair<Int, [Date]>
    }
    struct Group: Codable, Sendable {
        struct Line: Codable, Sendable { var from: Int, to: Int }
        var line: Line
        var user: User?
    }
    struct TagsEntry: Codable, Sendable { var on: Bool }
    struct Pair<First: Codable & Sendable, Second: Codable & Sendable>: Codable, Sendable {
        var first: First
        var second: Second
    }

    enum Carts {
        struct Item: Codable, Sendable { var count: Int }
        enum Kind: Int, Codable, CaseIterable, Sendable { case open, closed }
        enum State: String, Codable, CaseIterable, Sendable { case full }
    }
    enum Notes {
        struct Item: Codable, Sendable { var text: String }
        enum Kind: Int, Codable, CaseIterable, Sendable { case draft, sent }
        enum State: String, Codable, CaseIterable, Sendable { case read }
    }
    struct Request<Value: Codable & Sendable>: Codable, Sendable { var value: Value }

    private func definitions<First: Codable & Sendable, Second: Codable & Sendable>(_: First.Type, _: Second.Type)
        throws -> Google_Protobuf_FileDescriptorProto
    {
        let service = RPCService("test.Both") { service in
            service.on(RPCMethod<First, Second>("test.Both.Call")) { _ in throw Problem.internalError() }
        }
        let set = try Google_Protobuf_FileDescriptorSet(serializedBytes: ProtoFiles([service]).descriptors)
        return try #require(set.file.first { $0.name == "test.proto" })
    }

    @Test func `messages with the same name stay apart if the types inside them differ`() throws {
        for (file, members) in [
            (try definitions(Request<Carts.Item>.self, Request<Notes.Item>.self), ["count", "text"]),
            (try definitions(Request<[[Carts.Item]]>.self, Request<[[Notes.Item]]>.self), ["count", "text"]),
            (try definitions(Request<[Int: Carts.Item]>.self, Request<[Int: Notes.Item]>.self), ["count", "text"]),
            (try definitions([Carts.Item].self, [Notes.Item].self), ["count", "text"]),
            (try definitions(Request<Carts.Kind>.self, Request<Notes.Kind>.self), ["KIND_OPEN", "KIND_ENUM_DRAFT"]),
        ] {
            let method = file.service[0].method[0]
            #expect(method.inputType != method.outputType)
            let names = file.messageType.flatMap(\.field).map(\.name) + file.enumType.flatMap(\.value).map(\.name)
            #expect(Set(names).isSuperset(of: members), "\(names)")
        }
    }

    struct Folder: Codable, Sendable { var files: [File], hidden: [File] }
    struct File: Codable, Sendable { var parents: [Folder] }

    @Test func `equal messages are defined once, even if they contain each other`() throws {
        #expect(try definitions(Folder.self, File.self).messageType.map(\.name) == ["Folder", "File"])
        #expect(try definitions(Request<Carts.State>.self, Request<Notes.State>.self).messageType.count == 1)
    }

    @Test(.tags(.system)) func `types may have any names`() async throws {
        let one = RPCService("User") { service in
            service.on(RPCMethod<User, Group>("User.Join")) { Group(line: .init(from: 0, to: 0), user: $0) }
            service.on(RPCMethod<NoContent, [User]?>("User.List")) { _ in nil }
        }
        let other = RPCService("google.shop.Cart") { service in
            service.on(RPCMethod<Date, TagsEntry>("google.shop.Cart.Clear")) { _ in TagsEntry(on: true) }
        }
        _ = try await compile([one, other], into: TemporaryDirectory())
    }

    @Test(.tags(.system)) func `protoc reads the text, and grpcio calls all four kinds of method with it`() async throws
    {
        let folder = try TemporaryDirectory()
        let set = try await compile([GRPCNumbers.service], into: folder)
        try await GRPCNumbers.serving { port in
            let output = try await ForeignProgram(["python3", Self.client, "\(port)", set]).run()
            #expect(output == "passed\n")
        }
    }

    @Test(.tags(.system)) func `grpcio finds the methods by reflection and calls them`() async throws {
        try await GRPCNumbers.serving { port in
            let output = try await ForeignProgram(["python3", Self.client, "\(port)"]).run()
            #expect(output == "passed\n")
        }
    }
}
