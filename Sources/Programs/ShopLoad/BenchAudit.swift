/// The status of the shop's live auditor, from `GET /internal/sale`. The report repeats it under the same keys.
struct BenchAudit: Codable, Sendable {
    struct Breach: Codable, Sendable, Equatable {
        let subject: String
        let text: String
    }

    let rounds: Int
    let orders: Int
    /// When the last round ended, in milliseconds since 1970, or nil if the auditor is not running.
    let checkedAt: Int64?
    let breaches: [Breach]

    enum CodingKeys: String, CodingKey {
        case rounds, orders, breaches
        case checkedAt = "checked_at_ms"
    }
}
