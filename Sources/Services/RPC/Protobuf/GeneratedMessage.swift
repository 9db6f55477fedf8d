import Foundation
public import SwiftProtobuf

/// An encoder or decoder that takes a generated message as its bytes, since it goes by `TypeSchema`. Others get JSON.
protocol SchemaCoder {}
extension ProtobufEncoder: SchemaCoder {}
extension ProtobufDecoder: SchemaCoder {}
extension SchemaRecorder: SchemaCoder {}

/// Messages that protoc's plug-in for Swift has generated take part in services as soon as they are said to be `Codable`:
///
///     extension Hello_Request: Codable {}
///
/// By gRPC they go as they are, elsewhere as JSON in protobuf's own mapping.
extension Message {
    /// - Throws: `DecodingError`, `SwiftProtobufError`.
    public init(from decoder: any Swift.Decoder) throws {
        if decoder is any SchemaCoder {
            try self.init(serializedBytes: try decoder.singleValueContainer().decode(Data.self))
        } else {
            try self.init(jsonUTF8Bytes: try JSONEncoder().encode(try JSONValue(from: decoder)))
        }
    }

    /// - Throws: `EncodingError`, `SwiftProtobufError`.
    public func encode(to encoder: any Swift.Encoder) throws {
        if encoder is any SchemaCoder {
            var container = encoder.singleValueContainer()
            try container.encode(try serializedBytes() as Data)
        } else {
            try JSONDecoder().decode(JSONValue.self, from: try jsonUTF8Bytes() as Data).encode(to: encoder)
        }
    }
}
