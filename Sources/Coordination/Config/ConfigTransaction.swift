import ApusCoordination
import ApusKV
import ApusPrimitives
import ApusRuntime

/// Reads and writes that take effect together with their audit record, and only if nothing that was read has changed.
struct ConfigTransaction {
    let store: any CoordinationStore
    var record: ConfigRecord
    fileprivate var request = TxnRequest()

    mutating func get(_ key: Bytes) async throws -> KeyValue? {
        let kv = try await store.get(key)
        request.compares.append(.unchanged(key, since: kv?.modRevision ?? .zero))
        return kv
    }

    mutating func put(_ key: Bytes, _ value: some Encodable) throws {
        request.success.append(.put(PutRequest(key: key, value: try ConfigLayout.encode(value))))
    }

    mutating func delete(_ range: KeyRange) {
        request.success.append(.delete(DeleteRangeRequest(range)))
    }
}

extension ConfigAccess {
    /// The number of audit records that are kept for each namespace.
    package static let keptAuditRecords = 10_000
    private static let attempts = 32
    private static let maximumNoteBytes = 1_000
    private static let maximumNameBytes = 255
    private static let maximumTrimmedRecords = 16

    func begin(_ action: ConfigRecord.Action, _ subject: String, note: String = "") -> ConfigTransaction {
        let record = ConfigRecord(
            action: action, subject: subject,
            author: holder ?? String(name.unicodeScalars.prefix(Self.maximumNameBytes)), note: note,
            unixMilliseconds: WallClock.system.milliseconds)
        return ConfigTransaction(store: manager.store, record: record)
    }

    /// Runs `body` in a transaction, and retries it after a concurrent change.
    func transact<Value>(
        _ action: ConfigRecord.Action, _ subject: String, in namespace: String, _ write: ConfigWrite,
        _ body: (inout ConfigTransaction) async throws -> Value
    ) async throws -> Value {
        try Self.check(namespace, as: "namespace")
        guard write.note.utf8.count <= Self.maximumNoteBytes else {
            throw ConfigError.invalid("the note has more than \(Self.maximumNoteBytes) bytes")
        }
        for _ in 0..<Self.attempts {
            var transaction = begin(action, subject, note: write.note)
            let value = try await body(&transaction)
            try transaction.put(ManagedKeys.newAuditRecord(in: namespace), transaction.record)
            let response = try await manager.store.txn(transaction.request, fencedBy: write.fence)
            guard response.succeeded else { continue }
            manager.mirror.noteWritten(transaction.request.success, at: response.revision)
            // The write has committed, so a failure here is ignored. A later write trims again.
            try? await trimAudit(of: namespace)
            return value
        }
        throw CoordinationError(
            .conflict, "too many concurrent changes to \(subject)", retry: .after(.milliseconds(100)))
    }

    static func check(_ name: String, as role: String) throws(ConfigError) {
        guard (1...maximumNameBytes).contains(name.utf8.count), !name.unicodeScalars.contains(where: \.isInvisible)
        else {
            throw .invalid("the \(role) must be 1 to \(maximumNameBytes) bytes without control characters")
        }
    }

    private func trimAudit(of namespace: String) async throws {
        let prefix = ManagedKeys.audit(of: namespace)
        let oldest = try await manager.store.range(
            RangeRequest(.prefix(prefix), limit: Self.maximumTrimmedRecords, keysOnly: true))
        let excess = oldest.count - Self.keptAuditRecords
        guard excess > 0, let kept = oldest.kvs.prefix(excess + 1).last else { return }
        _ = try await manager.store.delete(DeleteRangeRequest(.range(prefix, kept.key)))
    }
}

extension KeyValue {
    func decoded<Value: Decodable>(as type: Value.Type = Value.self) throws -> Value {
        if let value: Value = ConfigLayout.decode(value) { return value }
        throw CoordinationError(.corrupt, "\(key) was not written by the config center")
    }
}
