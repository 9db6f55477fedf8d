import ApusKV

/// A lock that is in use.
public struct LockStatus: Hashable, Sendable {
    public let name: String
    public let kind: LockKind
    /// The holders, oldest first. For a barrier, the parties of a complete round that have not left yet.
    public let holders: [LockClaim]
    /// The waiters, in the order in which they will be served.
    public let waiters: [LockClaim]

    fileprivate init?(_ kvs: [KeyValue]) {
        let queue = kvs.sorted { $0.createRevision < $1.createRevision }.compactMap { try? LockEntry($0) }
        guard let first = queue.first, let name = try? LockName(ofKey: first.kv.key) else { return nil }
        let holding =
            switch first.content.kind {
            case .semaphore, .barrier: queue.prefix { $0.content.slot != nil }.count
            case .mutex, .election, .readWriteLock: max(1, queue.prefix(while: \.content.isReader).count)
            }
        self.name = name.text
        kind = first.content.kind
        holders = queue[..<holding].map { LockClaim($0, of: name) }
        waiters = queue[holding...].map { LockClaim($0, of: name) }
    }
}

extension CoordinationStore {
    /// All locks, elections and barriers of `LockClient` that are in use, ordered by name. Invalid entries are skipped.
    public func locks() async throws -> [LockStatus] {
        let kvs = try await list(prefix: LockName.keyPrefix).kvs
        return Dictionary(grouping: kvs) { try? LockName(ofKey: $0.key).text }
            .values.compactMap(LockStatus.init).sorted { $0.name < $1.name }
    }
}
