import Crypto
import Foundation

/// The IDs of a member and of its cluster, as etcd computes them.
struct ClusterIdentity: Hashable, Sendable {
    let clusterID: UInt64
    let memberID: UInt64

    /// Derives a member ID from the SHA-1 of its sorted peer URLs and the cluster token. For a member that is added to
    /// a running cluster, the time of the `member add` request is hashed too.
    static func memberID(peerURLs: [String], token: String, addedAtUnixSeconds time: Int64? = nil) -> UInt64 {
        firstEight(of: Array((peerURLs.sorted().joined() + token + (time.map(String.init) ?? "")).utf8))
    }

    /// Derives the cluster ID from the SHA-1 of the initial members' sorted IDs.
    static func clusterID(founders: [UInt64]) -> UInt64 {
        firstEight(
            of: founders.sorted().flatMap { id in (0..<8).map { UInt8(truncatingIfNeeded: id >> (56 - 8 * $0)) } })
    }

    private static func firstEight(of bytes: [UInt8]) -> UInt64 {
        Insecure.SHA1.hash(data: bytes).prefix(8).reduce(0) { $0 << 8 | UInt64($1) }
    }
}

extension UInt64 {
    var hex: String { String(self, radix: 16) }
}
