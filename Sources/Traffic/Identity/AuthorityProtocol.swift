import Foundation
import NIOCore

/// What a workload and the authority say to each other: JSON in unary gRPC calls.
enum AuthorityProtocol {
    static let service = "apus.mesh.v1.Authority"
    /// What the authority's certificate is for. No workload gets a DNS name, so none can pose as the authority.
    static let serverName = "authority.mesh.apus"
    static let maxMessageBytes = 64 * 1024

    /// Of the method `Issue`.
    struct Request: Codable, Sendable {
        /// PKCS #10. Only its key is used: the proof decides the name.
        var signingRequest: Data
        var joinSecret: String?
        var serviceAccountToken: String?
        var renewal: Renewal?
    }

    /// The current certificate as a proof.
    struct Renewal: Codable, Sendable {
        var chain: [Data]
        /// Of `content`, by the certificate's key.
        var signature: Data

        /// The prefix keeps a signature that the key made for another purpose, in a TLS handshake say, from counting here.
        static func content(for signingRequest: Data) -> Data { Data("apus mesh renewal 1\0".utf8) + signingRequest }
    }

    struct Grant: Codable, Sendable {
        var chain: [Data]
        var roots: [Data]
        var lifeSeconds: Int64
        /// By the authority's clock, in seconds since 1970.
        var issuedAt: Int64
    }

    /// Of the method `Bundle`, which asks for no proof.
    struct Bundle: Codable, Sendable {
        var roots: [Data]
        /// By the authority's clock, in seconds since 1970.
        var now: Int64
    }

    static func encode(_ message: some Encodable) throws -> ByteBuffer {
        ByteBuffer(bytes: try JSONEncoder().encode(message))
    }

    static func decode<Message: Decodable>(_ bytes: ByteBuffer) throws(IdentityError) -> Message {
        guard let message = try? JSONDecoder().decode(Message.self, from: Data(bytes.readableBytesView)) else {
            throw IdentityError(.invalid, "the message is not a \(Message.self) of \(service)")
        }
        return message
    }
}
