/// A certificate order, which stays on disk until its certificate is stored. After a restart the order is resumed
/// instead of repeated, because authorities issue only a few certificates a week for a name.
struct ACMEOrder: Codable, Sendable {
    /// The age at which an order that still yields no certificate is abandoned for a new order.
    static let maxAgeSeconds: Int64 = 2 * 86_400

    let url: String
    /// The certificate's P-256 key, in PEM.
    let key: String
    /// The creation time, in seconds since 1970.
    let createdAt: Int64

    /// Returns whether this order is obsolete, because the certificate on disk became valid between `createdAt` and
    /// `now`. That certificate then came from another order.
    /// `validity` is the validity period of the certificate on disk.
    func isSuperseded(by validity: ClosedRange<Int64>?, at now: Int64) -> Bool {
        validity.map { createdAt < $0.lowerBound && $0.lowerBound <= now } ?? false
    }
}
