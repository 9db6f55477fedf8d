public import Foundation

/// An X.509-SVID with its key, and the roots that its peers are verified by. All bytes are DER.
public struct WorkloadCertificate: Hashable, Sendable, CustomStringConvertible {
    public let id: SPIFFEID
    /// The workload's certificate, then its intermediate.
    public let chain: [[UInt8]]
    /// The private key, in PKCS #8.
    public let key: [UInt8]
    public let roots: [[UInt8]]
    public let expires: Date

    /// The ID and the expiry, without the key.
    public var description: String { "\(id) until \(expires.ISO8601Format())" }
}
