import ApusJSON
import ApusText
import Foundation
import SwiftProtobuf

/// The one message of Nacos's gRPC services: the name of a request or response, headers, and a body in JSON.
struct NacosPayload: Message, Hashable {
    static let protoMessageName = "Payload"

    var metadata: Metadata?
    private var body: Google_Protobuf_Any?
    var unknownFields = UnknownStorage()

    init() {}

    init(_ type: String, _ members: [String: JSONValue]) {
        metadata = .with { $0.type = type }
        body = .with { $0.value = Data(JSONValue.object(members).bytes) }
    }

    var type: String { metadata?.type ?? "" }

    func fields() throws -> LooseFields {
        try LooseFields(JSONValue(parsing: Array(body?.value ?? Data())))
    }

    mutating func decodeMessage(decoder: inout some SwiftProtobuf.Decoder) throws {
        while let number = try decoder.nextFieldNumber() {
            if number == 2 { try decoder.decodeSingularMessageField(value: &metadata) }
            if number == 3 { try decoder.decodeSingularMessageField(value: &body) }
        }
    }

    func traverse(visitor: inout some Visitor) throws {
        if let metadata { try visitor.visitSingularMessageField(value: metadata, fieldNumber: 2) }
        if let body { try visitor.visitSingularMessageField(value: body, fieldNumber: 3) }
    }

    func isEqualTo(message: any Message) -> Bool { message as? Self == self }

    struct Metadata: Message, Hashable {
        static let protoMessageName = "Metadata"

        var type = ""
        var headers: [String: String] = [:]
        var clientIP = ""
        var unknownFields = UnknownStorage()

        mutating func decodeMessage(decoder: inout some SwiftProtobuf.Decoder) throws {
            // The map is read as a list, so that its keys are bounded before they are hashed.
            var entries: [Header] = []
            defer {
                for entry in entries {
                    headers[CombiningMarks.bounded(entry.name)] = CombiningMarks.bounded(entry.value)
                }
            }
            while let number = try decoder.nextFieldNumber() {
                if number == 3 {
                    try decoder.decodeSingularStringField(value: &type)
                    type = CombiningMarks.bounded(type)
                }
                if number == 7 { try decoder.decodeRepeatedMessageField(value: &entries) }
                if number == 8 { try decoder.decodeSingularStringField(value: &clientIP) }
            }
        }

        /// A server sends neither headers nor an address.
        func traverse(visitor: inout some Visitor) throws {
            try visitor.visitSingularStringField(value: type, fieldNumber: 3)
        }

        func isEqualTo(message: any Message) -> Bool { message as? Self == self }
    }

    /// An entry of the map of headers, which is only ever read.
    private struct Header: Message, Hashable {
        static let protoMessageName = "Metadata.HeadersEntry"

        var name = ""
        var value = ""
        var unknownFields = UnknownStorage()

        mutating func decodeMessage(decoder: inout some SwiftProtobuf.Decoder) throws {
            while let number = try decoder.nextFieldNumber() {
                if number == 1 { try decoder.decodeSingularStringField(value: &name) }
                if number == 2 { try decoder.decodeSingularStringField(value: &value) }
            }
        }

        func traverse(visitor: inout some Visitor) throws {}

        func isEqualTo(message: any Message) -> Bool { message as? Self == self }
    }
}
