import Foundation
import NIOCore

/// The messages between a workload and the authority: JSON in unary gRPC calls.
enum AuthorityProtocol {
    static let service = "apus.mesh.v1.Authority"
    /// The DNS name in the authority's certificate. No workload gets a DNS name, so none can impersonate the authority.
    static let serverName = "authority.mesh.apus"
    static let maxMessageBytes = 64 * 1024

    struct Request: Codable, Sendable {
        /// A PKCS #10 request. Only its key is used; the proof determines the identity.
        var signingRequest: Data
        var joinSecret: String?
        var serviceAccountToken: String?
        var renewal: Renewal?
    }

    /// The current certificate, used as proof of identity.
    struct Renewal: Codable, Sendable {
        var chain: [Data]
        /// The signature of `content(for:)`, made with the certificate's key.
        var signature: Data

        /// Returns the bytes to sign. The prefix prevents replaying another signature, such as a TLS handshake's.
        static func content(for signingRequest: Data) -> Data { Data("apus mesh renewal 1\0".utf8) + signingRequest }
    }

    struct Grant: Codable, Sendable {
        var chain: [Data]
        var roots: [Data]
        var lifeSeconds: Int64
        /// The time of issue by the authority's clock, in seconds since 1970.
        var issuedAt: Int64
    }

    /// The response of the `Bundle` method, which requires no proof.
    struct Bundle: Codable, Sendable {
        var roots: [Data]
        /// The current time by the authority's clock, in seconds since 1970.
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
