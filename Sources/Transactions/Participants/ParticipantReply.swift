import ApusRPC
public import SwiftProtobuf

/// A participant's response to a successful call.
public struct ParticipantReply: Hashable, Sendable {
    /// The body of the response, or the message of gRPC.
    public let bytes: [UInt8]

    /// - Throws: `ParticipantError.Code.invalidReply` if the reply does not decode as JSON of this type.
    public func json<Value: Decodable>(as type: Value.Type = Value.self) throws(ParticipantError) -> Value {
        try decoding { try JSONCoding.decode(type, from: bytes) }
    }

    /// - Throws: `ParticipantError.Code.invalidReply` if the reply does not decode as this protobuf message.
    public func message<Value: Message>(as type: Value.Type = Value.self) throws(ParticipantError) -> Value {
        try decoding { try Value(serializedBytes: bytes) }
    }

    private func decoding<Value>(_ decode: () throws -> Value) throws(ParticipantError) -> Value {
        do {
            return try decode()
        } catch {
            throw ParticipantError(.invalidReply, "the reply is not a valid \(Value.self): \(error)", cause: error)
        }
    }
}
