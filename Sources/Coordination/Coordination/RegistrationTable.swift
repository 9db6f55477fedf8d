import ApusKV
import ApusPrimitives

/// The pure state of a `ServiceRegistry`: the desired registrations, and which of them the store has confirmed.
struct RegistrationTable: Sendable {
    enum Step: Equatable, Sendable {
        /// With `overwrites`, writes even if another process is registered under the key.
        case put(Bytes, Bytes, overwrites: Bool)
        /// Deletes the key. If `lease` is nil, nothing can have been written.
        case delete(Bytes, lease: LeaseID?)
    }

    private enum Entry: Sendable {
        /// To be written. Becomes `confirmed`, `taken`, `rejected` or `unwanted`.
        case wanted(Bytes, overwrites: Bool)
        /// Stored under the lease. Becomes `wanted` (lease lost, key gone or value changed) or `unwanted`.
        case confirmed(Bytes, lease: LeaseID)
        /// Another process has the key. The put is retried, since that process may exit. Transitions as for `wanted`.
        case taken(Bytes)
        /// To be deleted if it is under our lease. Is removed after the deletion, or becomes `wanted`.
        case unwanted
        /// Permanently rejected by the store. Is removed once the error is reported, or becomes `wanted`.
        case rejected(CoordinationError)
    }

    var lease: LeaseID?
    private var entries: [Bytes: Entry] = [:]

    mutating func want(_ key: Bytes, _ value: Bytes) {
        entries[key] = .wanted(value, overwrites: true)
    }

    /// Records that the store permanently rejected `value`, unless a newer value has replaced it.
    mutating func reject(_ key: Bytes, _ value: Bytes, because error: CoordinationError) {
        switch entries[key] {
        case .wanted(value, _)?, .taken(value)?: entries[key] = .rejected(error)
        default: break
        }
    }

    /// Returns the error with which the store rejected the key, only once.
    mutating func takeRejection(of key: Bytes) -> CoordinationError? {
        guard case .rejected(let error)? = entries[key] else { return nil }
        entries[key] = nil
        return error
    }

    /// - Returns: whether there may be something to delete, including a write in flight.
    mutating func withdraw(_ key: Bytes) -> Bool {
        guard entries[key] != nil else { return false }
        entries[key] = .unwanted
        return true
    }

    /// Forgets all registrations, and returns the lease, whose revocation deletes their keys.
    mutating func withdrawAll() -> LeaseID? {
        entries = [:]
        defer { lease = nil }
        return lease
    }

    /// Records that the store no longer has the lease, nor any key under it.
    mutating func loseLease(_ lost: LeaseID) {
        guard lease == lost else { return }
        lease = nil
        for (key, entry) in entries {
            switch entry {
            case .confirmed(let value, _): entries[key] = .wanted(value, overwrites: false)
            case .unwanted: entries[key] = nil
            case .wanted, .taken, .rejected: break
            }
        }
    }

    /// Schedules these keys to be written again, because at least one is no longer under our lease.
    mutating func doubt(_ keys: [Bytes]) {
        for key in keys {
            guard case .confirmed(let value, _)? = entries[key] else { continue }
            entries[key] = .wanted(value, overwrites: false)
        }
    }

    /// Records that the store has `value`, unless the registration changed while the request was in flight.
    mutating func confirm(_ key: Bytes, value: Bytes, lease: LeaseID) {
        switch entries[key] {
        case .wanted(value, _)?, .taken(value)?: entries[key] = .confirmed(value, lease: lease)
        default: break
        }
    }

    /// - Returns: whether the key was not already known to be taken.
    mutating func noteTaken(_ key: Bytes) -> Bool {
        guard case .wanted(let value, overwrites: false)? = entries[key] else { return false }
        entries[key] = .taken(value)
        return true
    }

    mutating func confirmDeleted(_ key: Bytes) {
        if case .unwanted? = entries[key] { entries[key] = nil }
    }

    func isConfirmed(_ key: Bytes) -> Bool {
        if case .confirmed? = entries[key] { true } else { false }
    }

    var confirmedKeys: [Bytes] {
        entries.keys.filter(isConfirmed).sorted()
    }

    var tasks: [Step] {
        entries.sorted { $0.key < $1.key }.compactMap { key, entry in
            switch entry {
            case .wanted(let value, let overwrites): .put(key, value, overwrites: overwrites)
            case .taken(let value): .put(key, value, overwrites: false)
            case .unwanted: .delete(key, lease: lease)
            case .confirmed, .rejected: nil
            }
        }
    }
}
