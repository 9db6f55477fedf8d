/// The observed lifetime of one lease.
struct LeaseTerm: Sendable {
    let key: String
    let seconds: Int64
    /// The time at which the last confirmed grant or keep-alive was sent, in nanoseconds of the clients' clock.
    var confirmed: Int64
    /// The time at which the lease was first seen to have expired.
    var gone: Int64?
    var keepAlives = 0

    /// Returns the violations of two rules: a lease lasts at least its TTL from `confirmed`, and a lease that is not
    /// renewed expires.
    static func check(_ terms: [LeaseTerm]) -> [String] {
        terms.compactMap { term in
            guard let gone = term.gone else { return "the lease of \(term.key) never ended" }
            let early = term.confirmed + term.seconds * 1_000_000_000 - gone
            return early <= 0 ? nil : "the lease of \(term.key) ended \(early / 1_000_000) ms early: \(term)"
        }
    }
}
