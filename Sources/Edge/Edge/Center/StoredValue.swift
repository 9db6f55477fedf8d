import ApusChannels
import ApusCoordination
import ApusFleet
import ApusKV
import ApusPrimitives

/// A value that all centers share under one key. A local copy is used while the store is unavailable.
final class StoredValue<Value: Equatable & Sendable>: Sendable {
    private static var maxAttempts: Int { 20 }

    private let store: any CoordinationStore
    private let key: Bytes
    private let initial: Value
    private let encode: @Sendable (Value) throws -> [UInt8]
    private let decode: @Sendable ([UInt8]) throws -> Value
    private let didChange: @Sendable (Value) -> Void
    private let known: Locked<(value: Value, changed: Revision)>
    /// Serializes reads and writes, so that the copy follows the store even when that is restored from a backup.
    private let lock: ApusChannels.Semaphore = ApusChannels.Semaphore(permits: 1)

    /// - Parameters:
    ///   - initial: the value while the key does not exist.
    ///   - didChange: is called with each new value, in order, before `value` returns it.
    init(
        store: any CoordinationStore, key: String, initial: Value,
        encode: @escaping @Sendable (Value) throws -> [UInt8], decode: @escaping @Sendable ([UInt8]) throws -> Value,
        didChange: @escaping @Sendable (Value) -> Void
    ) {
        self.store = store
        self.key = Bytes(key)
        self.initial = initial
        self.encode = encode
        self.decode = decode
        self.didChange = didChange
        known = Locked((value: initial, changed: Revision.zero))
    }

    var value: Value { known.withLock { $0.value } }

    func refresh() async throws { try await lock.withPermit { try await read() } }

    /// Applies `change` to the latest value, and again if another center wrote first.
    func change(_ change: (inout Value) throws -> Void) async throws {
        try await lock.acquire()
        defer { lock.release() }
        for _ in 0..<Self.maxAttempts {
            try await read()
            let before = known.withLock { $0 }
            var value: Value = before.value
            try change(&value)
            if value == before.value { return }
            if let revision = try await store.compareAndSwap(key, Bytes(encode(value)), since: before.changed) {
                return keep(value, changed: revision)
            }
        }
        throw EdgeError(.unavailable, "the update conflicted with other centers \(Self.maxAttempts) times; try again")
    }

    private func read() async throws {
        let head = try await store.range(RangeRequest(.key(key), keysOnly: true)).kvs.first
        guard head?.modRevision ?? .zero != known.withLock({ $0.changed }) else { return }
        guard let entry = try await store.get(key) else { return keep(initial, changed: .zero) }
        guard let value = try? decode(entry.value.array) else {
            throw EdgeError(.storage, "the value of the key \(key) is damaged, or was written by a later release")
        }
        keep(value, changed: entry.modRevision)
    }

    private func keep(_ value: Value, changed: Revision) {
        didChange(value)
        known.withLock { $0 = (value: value, changed: changed) }
    }
}
