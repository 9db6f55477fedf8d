import ApusPrimitives

/// Where Consul's keys and sessions are in the store. Its clients can reach nothing else.
enum ConsulKeys {
    static let entries: Bytes = "apus/consul/kv/"
    /// Written with each deletion, so that the index of a range grows when a key leaves it.
    static let entryDeleted: Bytes = "apus/consul/kv-deleted"
    /// A key that cannot be locked yet, under a lease of the lock delay.
    static let delays: Bytes = "apus/consul/lock-delays/"

    /// Of the next three.
    static let sessionPrefix: Bytes = "apus/consul/sessions"
    static let sessions: Bytes = "apus/consul/sessions/"
    /// There while a session is valid, under the lease of its TTL. The session outlives it until its locks are released.
    static let liveSessions: Bytes = "apus/consul/sessions-alive/"
    static let sessionDeleted: Bytes = "apus/consul/sessions-deleted"
    static let locks: Bytes = "apus/consul/locks/"

    /// The prefix of the keys that a session has locked. Some may have been deleted since.
    static func locks(of session: String) -> Bytes { locks + Bytes("\(session)/") }
}

extension Bytes {
    /// What follows a prefix that it is known to have.
    func suffix(after prefix: Bytes) -> Bytes { Bytes(array.dropFirst(prefix.count)) }
}
