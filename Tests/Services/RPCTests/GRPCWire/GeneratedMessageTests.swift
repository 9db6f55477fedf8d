import ApusGRPC
import Foundation
import NIOCore
import SwiftProtobuf
import Testing

@testable import ApusRPC

extension Google_Protobuf_Duration: @retroactive Codable {}

/// Messages that protoc's plug-in has generated, in services of ours.
@Suite(.timeLimit(.minutes(1))) struct GeneratedMessageTests {
    private struct Wait: Codable, Equatable, Sendable {
        var name: String
        var time: Google_Protobuf_Duration
    }

    private static let double = RPCMethod<Google_Protobuf_Duration, Google_Protobuf_Duration>("test.Clock.Double")
    private static let service = RPCService("test.Clock") { service in
        service.on(double) { time in .with { $0.seconds = time.seconds * 2 } }
    }
    private static let seconds = Google_Protobuf_Duration.with { $0.seconds = 21 }

    @Test func `generated messages are sent unchanged`() async throws {
        let coding = try MessageCoding(Google_Protobuf_Duration.self)
        let bytes: [UInt8] = try Self.seconds.serializedBytes()
        #expect(try Array(buffer: coding.encode(Self.seconds)) == bytes)
        #expect(try coding.decode(Google_Protobuf_Duration.self, from: .init(bytes: bytes)) == Self.seconds)
        let problem = #expect(throws: Problem.self) {
            try coding.decode(Google_Protobuf_Duration.self, from: .init(bytes: [8]))
        }
        #expect(problem?.status == 422)
    }

    @Test func `generated messages nest in plain types, and use protobuf's JSON mapping`() throws {
        let wait = Wait(name: "a", time: Self.seconds)
        #expect(try ProtobufCodingTests.encode(wait) == [10, 1, 97, 18, 2, 8, 21])
        #expect(try ProtobufCodingTests.decode(Wait.self, ProtobufCodingTests.encode(wait)) == wait)
        let json = try JSONCoding.encode(wait)
        #expect(String(decoding: json, as: UTF8.self) == #"{"name":"a","time":"21s"}"#)
        #expect(try JSONCoding.decode(Wait.self, from: json) == wait)
    }

    @Test func `the printed file imports theirs, which must be given`() throws {
        let error = #expect(throws: TypeSchema.Unknown.self) { try ProtoFiles([Self.service]) }
        #expect(error?.place == "google.protobuf.Duration")
        let file = Google_Protobuf_FileDescriptorProto.with { file in
            file.name = "google/protobuf/duration.proto"
            file.package = "google.protobuf"
            file.messageType = [.with { $0.name = "Duration" }]
        }
        let set: [UInt8] = try Google_Protobuf_FileDescriptorSet.with { $0.file = [file] }.serializedBytes()
        let text = try ProtoFiles([Self.service], importing: [set]).texts["test.proto"]
        #expect(text?.contains("import \"google/protobuf/duration.proto\";") == true)
        #expect(text?.contains("rpc Double(google.protobuf.Duration) returns (google.protobuf.Duration);") == true)
    }
}
