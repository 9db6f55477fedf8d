/// A client's request and its outcome, as one entry of the checked history.
struct Operation: Sendable {
    enum Kind: Sendable {
        case put(value: String)
        case delete
        /// Writes `value` if the key's last change is at revision `since`, and otherwise reads the key.
        case swap(value: String, since: Int64)
        case read
        /// Reads the member's local state, which may be stale.
        case serializableRead
    }

    /// The state of a key in a response.
    struct Seen: Hashable, Sendable {
        let value: String
        let modRevision: Int64
    }

    enum Outcome: Sendable {
        /// A put, or a successful swap.
        case written(revision: Int64)
        case deleted(revision: Int64, count: Int64)
        /// A read, or a swap whose comparison failed. Nil means that the key did not exist.
        case read(revision: Int64, Seen?)
        /// The operation may have taken effect, or may still do so.
        case unknown(String)
    }

    let client: Int
    let key: String
    let kind: Kind
    /// The start of the operation, in nanoseconds of a clock that all clients share.
    let invoked: Int64
    let returned: Int64
    let outcome: Outcome

    /// The revision in the response, or nil if the outcome is unknown.
    var revision: Int64? {
        switch outcome {
        case .written(let revision), .deleted(let revision, _), .read(let revision, _): revision
        case .unknown: nil
        }
    }
}

/// A change that a watch reported.
struct Change: Hashable, Sendable {
    let revision: Int64
    let key: String
    /// The new value, or nil for a deletion.
    let value: String?
}

/// The changes that one watcher saw, across all its reconnections.
struct Watched: Sendable {
    let name: String
    let start: Int64
    var changes: [Change] = []
}
