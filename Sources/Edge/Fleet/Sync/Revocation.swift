/// A name whose original credential is no longer accepted.
public struct Revocation: Hashable, Sendable, Codable {
    /// The role and the name, such as `device/car-1`.
    public let subject: String
    /// The serial of the only credential that is accepted for the subject, or nil if none is.
    public let replacement: String?
}
