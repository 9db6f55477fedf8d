/// Checks a history of operations against the cluster's final log.
///
/// Each response has a revision, so the order in which operations took effect need not be searched for. The checker
/// verifies that this order is consistent with every response and with real time, which is strict serializability. It
/// also verifies that no acknowledged write is missing, that no write was applied twice, and that each watcher saw its
/// changes once and in order. An operation without a response may have taken effect once, at any time after its
/// invocation.
struct HistoryChecker {
    let operations: [Operation]
    /// Every change from the first revision on.
    let log: [Change]
    let watched: [Watched]
    /// The maximum number of violations that are recorded.
    static let limit = 20

    private(set) var violations: [String] = []
    /// The changes of each key, in order.
    private var versions: [String: [Change]] = [:]

    static func check(operations: [Operation], log: [Change], watched: [Watched]) -> [String] {
        var checker = HistoryChecker(operations: operations, log: log, watched: watched)
        checker.checkLog()
        checker.checkResponses()
        checker.checkRealTime()
        checker.checkWatchers()
        return checker.violations
    }

    private init(operations: [Operation], log: [Change], watched: [Watched]) {
        self.operations = operations
        self.log = log
        self.watched = watched
        for change in log { versions[change.key, default: []].append(change) }
    }

    private mutating func addViolation(_ text: String) {
        if violations.count < Self.limit { violations.append(text) }
    }

    private mutating func checkLog() {
        for (before, after) in zip(log, log.dropFirst()) where after.revision <= before.revision {
            addViolation("the log goes from revision \(before.revision) to \(after.revision)")
        }
        var writers: [String: Operation] = [:]
        for operation in operations {
            if let value = operation.kind.written { writers[value] = operation }
        }
        var seen: [String: Int64] = [:]
        for change in log {
            guard let value = change.value else { continue }
            if let first = seen.updateValue(change.revision, forKey: value) {
                addViolation("'\(value)' was written twice, at \(first) and \(change.revision)")
            }
            guard let writer = writers[value], writer.key == change.key else {
                addViolation("'\(value)' of \(change.key) at \(change.revision) was written by nobody")
                continue
            }
        }
    }

    /// Returns the last change of a key at or before a revision.
    private func state(of key: String, at revision: Int64) -> Change? {
        guard let changes = versions[key] else { return nil }
        var (low, high) = (0, changes.count)
        while low < high {
            let middle = (low + high) / 2
            if changes[middle].revision <= revision { low = middle + 1 } else { high = middle }
        }
        return low == 0 ? nil : changes[low - 1]
    }

    private mutating func checkResponses() {
        for operation in operations {
            switch operation.outcome {
            case .unknown: continue
            case .written(let revision):
                let change = state(of: operation.key, at: revision)
                if change?.revision != revision || change?.value != operation.kind.written {
                    addViolation("lost: \(operation), but the log has \(change.map { "\($0)" } ?? "nothing")")
                }
                if case .swap(_, let since) = operation.kind {
                    let before = state(of: operation.key, at: revision - 1)
                    let last = before?.value == nil ? 0 : before?.revision ?? 0
                    if last != since { addViolation("a swap went through at \(last): \(operation)") }
                }
            case .deleted(let revision, let count):
                let change = state(of: operation.key, at: revision)
                if count > 0, change?.revision != revision || change?.value != nil {
                    addViolation("a lost deletion: \(operation)")
                }
                if count == 0, change?.value != nil { addViolation("nothing to delete, but \(change!): \(operation)") }
            case .read(let revision, let seen):
                let change = state(of: operation.key, at: revision)
                let expected = change.flatMap { change in
                    change.value.map { Operation.Seen(value: $0, modRevision: change.revision) }
                }
                if seen != expected {
                    addViolation("a wrong read: \(operation), but \(change.map { "\($0)" } ?? "nothing")")
                }
                if case .swap(_, let since) = operation.kind, since == expected?.modRevision ?? 0 {
                    addViolation("a swap was rejected without cause: \(operation)")
                }
            }
        }
    }

    /// Checks that an operation is ordered after all operations that returned before it was invoked.
    private mutating func checkRealTime() {
        // `known` tracks the highest revision that any client had received before the operation was invoked.
        let ended =
            operations
            .filter { !$0.isSerializable && $0.revision != nil }
            .sorted { $0.returned < $1.returned }
        let byInvocation = operations.filter { !$0.isSerializable }.sorted { $0.invoked < $1.invoked }
        let written = Dictionary(
            log.compactMap { change in change.value.map { ($0, change.revision) } },
            uniquingKeysWith: { first, _ in first })
        var next = 0
        var known: Int64 = 0
        for operation in byInvocation {
            while next < ended.count, ended[next].returned < operation.invoked {
                known = max(known, ended[next].revision ?? 0)
                next += 1
            }
            // A write without a response may still be in the log.
            let revision = operation.revision ?? operation.kind.written.flatMap { written[$0] }
            guard let revision else { continue }
            let isWrite: Bool =
                switch operation.outcome {
                case .written, .unknown: true
                case .deleted(_, let count): count > 0
                case .read: false
                }
            if isWrite ? revision <= known : revision < known {
                addViolation("stale: \(operation) at \(revision), although \(known) was known before it began")
            }
        }
    }

    private mutating func checkWatchers() {
        for watcher in watched {
            guard let last = watcher.changes.last?.revision else { continue }
            let expected = log.filter { $0.revision >= watcher.start && $0.revision <= last }
            guard watcher.changes != expected else { continue }
            let mismatch = zip(watcher.changes, expected).enumerated().first { $1.0 != $1.1 }
            let index = mismatch?.offset ?? min(watcher.changes.count, expected.count)
            let got = index < watcher.changes.count ? "\(watcher.changes[index])" : "nothing"
            let wanted = index < expected.count ? "\(expected[index])" : "nothing"
            addViolation(
                "\(watcher.name) saw \(got) where the log has \(wanted) (event \(index) from \(watcher.start))")
        }
    }
}

extension Operation {
    var isSerializable: Bool { if case .serializableRead = kind { true } else { false } }
}

extension Operation.Kind {
    /// The value that the operation writes if it takes effect.
    var written: String? {
        switch self {
        case .put(let value), .swap(let value, _): value
        case .delete, .read, .serializableRead: nil
        }
    }
}
