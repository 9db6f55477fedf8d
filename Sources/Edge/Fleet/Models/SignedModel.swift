import ApusPrimitives

/// A model, its version, and a signature over both.
public struct SignedModel: Hashable, Sendable {
    /// The highest version.
    package static let maxVersion = 1 << 40

    /// The version, 1...`maxVersion`.
    public let version: Int
    public let model: EdgeModel
    /// The Ed25519 signature.
    public let signature: [UInt8]

    package init(version: Int, model: EdgeModel, signature: [UInt8]) {
        (self.version, self.model, self.signature) = (version, model, signature)
    }

    package static func message(version: Int, bytes: [UInt8]) -> [UInt8] {
        ByteWriter.bytes {
            $0.write("apus edge model")
            $0.write(Int64(version))
            $0.write(raw: bytes)
        }
    }
}

extension EdgeModel: Codable {
    public init(from decoder: any Decoder) throws { try self.init(bytes: [UInt8](from: decoder)) }

    public func encode(to encoder: any Encoder) throws { try bytes.encode(to: encoder) }
}

extension SignedModel: Codable {}
