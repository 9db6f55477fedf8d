import ApusKV
import ApusPrimitives

/// A pure evaluation of Consul's operations: takes the keys that were read, and produces the results and writes.
struct ConsulTransaction {
    enum Rejection: String, Error {
        case staleIndex = "the index is stale"
        case missing = "the key does not exist"
        case exists = "the key exists"
        case locked = "another session holds the lock"
        case delayed = "the lock delay has not passed"
        case notHolder = "the session does not hold the lock"
        case invalidSession = "invalid session"
    }

    private let found: Set<Bytes>
    private let original: [Bytes: ConsulEntry]
    private var entries: [Bytes: ConsulEntry]
    private var deletedTrees: Set<Bytes> = []
    private(set) var results: [ConsulEntry] = []

    init(read kvs: [KeyValue]) {
        found = Set(kvs.map(\.key))
        let stored = kvs.filter { $0.key.hasPrefix(ConsulKeys.entries) }.map(ConsulEntry.init(stored:))
        original = Dictionary(stored.map { ($0.key, $0) }) { first, _ in first }
        entries = original
    }

    mutating func apply(_ operation: ConsulOperation) throws(Rejection) {
        if let error = rejection(of: operation) { throw error }
        let key = operation.key
        var entry = entries[key] ?? ConsulEntry(key: key)
        switch operation.verb {
        case .set, .cas, .lock, .unlock:
            (entry.value, entry.flags) = (operation.value, operation.flags)
            if operation.verb == .lock && entry.session == nil {
                (entry.session, entry.lockIndex) = (operation.session, entry.lockIndex &+ 1)
            }
            if operation.verb == .unlock { entry.session = nil }
            // An identical write keeps the index, and so wakes no watcher.
            if entry != entries[key] { entry.modifyIndex = nil }
            entries[key] = entry
            fallthrough
        case .checkIndex, .checkSession:
            entry.value = .empty
            results.append(entry)
        case .get, .getOrEmpty:
            if entries[key] == nil { (entry.createIndex, entry.modifyIndex) = (0, 0) }
            results.append(entry)
        case .getTree: results += entries.values.filter { $0.key.hasPrefix(key) }.sorted { $0.key < $1.key }
        case .delete, .deleteCAS: entries[key] = nil
        case .deleteTree:
            entries = entries.filter { !$0.key.hasPrefix(key) }
            deletedTrees.insert(key)
        case .checkNotExists: break
        }
    }

    var writes: [Operation] {
        var (puts, deletions): ([PutRequest], [KeyRange]) = ([], deletedTrees.sorted().flatMap(ranges(ofTree:)))
        var losesKeys = !deletedTrees.isEmpty
        for key in Set(original.keys).union(entries.keys).sorted() where original[key] != entries[key] {
            let (old, new) = (original[key], entries[key])
            if let new {
                puts.append(PutRequest(key: ConsulKeys.entries + key, value: new.stored))
            } else if !deletedTrees.contains(where: key.hasPrefix) {
                deletions.append(.key(ConsulKeys.entries + key))
                losesKeys = true
            }
            guard old?.session != new?.session else { continue }
            if let session = old?.session { deletions.append(.key(ConsulKeys.locks(of: session) + key)) }
            if let session = new?.session {
                puts.append(PutRequest(key: ConsulKeys.locks(of: session) + key, value: .empty))
            }
        }
        if losesKeys { puts.append(PutRequest(key: ConsulKeys.entryDeleted, value: .empty)) }
        return deletions.map { .delete(DeleteRangeRequest($0)) } + puts.map(Operation.put)
    }

    private func rejection(of operation: ConsulOperation) -> Rejection? {
        let entry = entries[operation.key]
        let stale: Rejection? = entry?.modifyIndex == operation.index ? nil : .staleIndex
        switch operation.verb {
        case .set, .delete, .deleteTree, .getTree, .getOrEmpty: return nil
        case .cas: return entry == nil && operation.index == 0 ? nil : stale
        case .deleteCAS: return entry == nil ? nil : stale
        case .checkIndex: return entry == nil ? .missing : stale
        case .get: return entry == nil ? .missing : nil
        case .checkNotExists: return entry == nil ? nil : .exists
        case .unlock, .checkSession: return entry?.session == operation.session ? nil : .notHolder
        case .lock:
            guard found.contains(ConsulKeys.liveSessions + Bytes(operation.session)) else { return .invalidSession }
            if let holder = entry?.session { return holder == operation.session ? nil : .locked }
            return found.contains(ConsulKeys.delays + operation.key) ? .delayed : nil
        }
    }

    /// Splits a tree around the keys that were set later, because one transaction cannot both delete and put a key.
    private func ranges(ofTree prefix: Bytes) -> [KeyRange] {
        let tree = KeyRange.prefix(ConsulKeys.entries + prefix)
        let kept = entries.keys.filter { $0.hasPrefix(prefix) }.sorted().map { ConsulKeys.entries + $0 }
        let starts = [tree.start] + kept.map { $0 + "\0" }
        return zip(starts, kept + [tree.rangeEnd]).filter { $0 < $1 }.map(KeyRange.range)
    }
}
