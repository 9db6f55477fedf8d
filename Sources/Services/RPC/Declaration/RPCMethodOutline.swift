import SwiftProtobuf

package struct RPCMethodOutline: Sendable {
    package let signature: RPCSignature
    package let input: any (Codable & Sendable).Type
    package let output: any (Codable & Sendable).Type
}

extension RPCService {
    package var outlines: [RPCMethodOutline] {
        handlers.map { RPCMethodOutline(signature: $0.signature, input: $0.input, output: $0.output) }
    }
}

extension TypeSchema {
    /// Returns whether protoc generated the type. The `Codable` conformance of such a type does not reveal its fields.
    package static func isGenerated(_ type: any Any.Type) -> Bool { type is any Message.Type }
}
