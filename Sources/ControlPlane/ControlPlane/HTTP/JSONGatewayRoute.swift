import NIOCore
import SwiftProtobuf

/// A route of the JSON gateway: the gRPC method to call, and the conversion of its messages to and from JSON.
struct JSONGatewayRoute: Sendable {
    /// The error for a request that is valid JSON but does not match the message type.
    struct BadValue: Error, CustomStringConvertible {
        let description: String
    }

    /// The maximum nesting of a request's JSON. A nested message takes an object, and an array if it is repeated.
    static let maxDepth: Int = 2 * BinaryDecodingOptions.transaction.messageDepthLimit

    /// The gRPC method to call, as "package.Service/Method".
    let method: String
    /// Whether the method is client-streaming, so that a request may contain any number of messages.
    let takesStream: Bool
    private let toWire: @Sendable ([UInt8]) throws -> [UInt8]
    private let toJSON: @Sendable ([UInt8]) throws -> [UInt8]

    init<Request: Message, Reply: Message>(
        _ method: String, _ request: Request.Type, _ reply: Reply.Type, takesStream: Bool = false
    ) {
        self.method = method
        self.takesStream = takesStream
        toWire = { json in
            var options = JSONDecodingOptions()
            options.ignoreUnknownFields = true
            options.messageDepthLimit = BinaryDecodingOptions.transaction.messageDepthLimit
            return try Request(jsonUTF8Bytes: json, options: options).serializedBytes()
        }
        toJSON = { bytes in
            var options = JSONEncodingOptions()
            options.preserveProtoFieldNames = true
            return try Reply(serializedBytes: bytes, options: .transaction).jsonUTF8Bytes(options: options)
        }
    }

    /// Converts a JSON request to binary protobuf. A missing value (nil) or JSON's `null` becomes the empty message.
    func decode(_ json: ArraySlice<UInt8>?) throws -> ByteBuffer {
        guard let json, !json.elementsEqual("null".utf8) else { return ByteBuffer() }
        guard json.first == UInt8(ascii: "{") else { throw BadValue(description: "a request must be a JSON object") }
        do {
            return ByteBuffer(bytes: try toWire(Array(json)))
        } catch let error as JSONDecodingError {
            throw BadValue(description: Self.explain(error))
        }
    }

    func encode(_ message: ByteBuffer) throws -> ByteBuffer {
        ByteBuffer(bytes: try toJSON(Array(message.readableBytesView)))
    }

    private static func explain(_ error: JSONDecodingError) -> String {
        switch error {
        case .malformedNumber: "invalid value for a number"
        case .malformedString: "invalid value for a string or base64 field"
        case .malformedBool: "invalid value for a Boolean field"
        case .unrecognizedEnumValue: "unknown enum value"
        case .numberRange: "number out of range"
        case .messageDepthLimit: "nested too deeply"
        default: "invalid value for a field: \(error)"
        }
    }
}
