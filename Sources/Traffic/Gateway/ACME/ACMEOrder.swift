/// An order that may have been finalized. It stays on disk until its certificate is stored, so that a restart can
/// resume it: authorities issue only a few certificates a week for a name.
struct ACMEOrder: Codable, Sendable {
    /// After this time, an order that still yields no certificate is replaced.
    static let maxAgeSeconds: Int64 = 2 * 86_400

    let url: String
    /// The certificate's P-256 key, in PEM.
    let key: String
    /// The creation time, in seconds since 1970.
    let createdAt: Int64

    /// Returns whether the stored certificate is newer than this order, as after a release that did not resume orders.
    func isSuperseded(by validity: ClosedRange<Int64>?, at now: Int64) -> Bool {
        validity.map { createdAt < $0.lowerBound && $0.lowerBound <= now } ?? false
    }
}
