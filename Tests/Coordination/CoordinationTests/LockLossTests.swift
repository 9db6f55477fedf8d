import ApusCoordination
import ApusKV
import ApusPrimitives
import ApusResilience
import Logging
import TestSupport
import Testing

@Suite struct LockLossTests {
    private let time = ManualTime()
    private let store: EmbeddedStore
    private let link: FaultyStore
    private let held = Locked<HeldLock?>(nil)
    private let mayEnd = Locked(false)

    init() {
        store = EmbeddedStore(time: time.source)
        link = FaultyStore(store)
    }

    /// With leases of 1,000 s: renewed every 250 s, trusted for 800 s.
    private func mutex(on store: any CoordinationStore, time: TimeSource) -> DistributedMutex {
        LockClient(store: store, holder: "test", leaseTTLSeconds: 1_000, time: time, logger: .quiet).mutex("m")
    }

    /// A holder that notices nothing, not even cancellation, until `mayEnd`.
    private func startDeafHolder(
        time: TimeSource, then last: @escaping @Sendable (HeldLock) async throws -> Void = { _ in }
    ) async throws -> Task<Void, any Error> {
        let task = Task {
            try await mutex(on: link, time: time).withLock { lock in
                held.withLock { $0 = lock }
                try await Task { try await eventually { mayEnd.withLock { $0 } } }.value
                try await last(lock)
            }
        }
        try await eventually { isHeld }
        return task
    }

    private var isHeld: Bool { held.withLock { $0 }?.isHeld ?? false }

    private func failure(of task: Task<Void, any Error>) async -> CoordinationError? {
        await #expect(throws: CoordinationError.self) { try await task.value }
    }

    @Test func `a partitioned holder is cancelled while its lease still keeps others out`() async throws {
        let holder = Task {
            try await mutex(on: link, time: time.source).withLock { lock in
                held.withLock { $0 = lock }
                try await eventually { false }
            }
        }
        try await eventually { isHeld }
        link.setUnavailable(true)
        time.advance(by: .seconds(799))
        #expect(isHeld)
        time.advance(by: .seconds(1))
        let error = await failure(of: holder)
        #expect(error?.code == .lockLost && error?.cause == nil)
        #expect(store.snapshot.leases.map { $0.remainingSeconds(at: time.now) } == [200])
    }

    @Test func `a cancelled holder renews its lock until its work has ended`() async throws {
        let alarms = Locked<Set<MonotonicTime>>([])
        let observed = TimeSource(now: { time.now }) { moment in
            alarms.withLock { _ = $0.insert(moment) }
            try await time.source.sleep(until: moment)
        }
        let holder = try await startDeafHolder(time: observed)
        holder.cancel()
        for _ in 0..<6 {
            time.advance(by: .seconds(251))
            // The next renewal is planned only when this one has succeeded.
            try await eventually { alarms.withLock { $0.contains(time.now + .seconds(250)) } }
        }
        #expect(store.snapshot.nextLeaseExpiry == time.now + .seconds(1_000))
        #expect(isHeld)
        mayEnd.withLock { $0 = true }
        try await holder.value
        #expect(store.snapshot.leaseCount == 0)
    }

    @Test func `a paused holder notices immediately, and the store rejects its write`() async throws {
        let stopped = ManualTime()
        let withoutTimers = TimeSource(now: { time.now }, sleepUntil: { try await stopped.source.sleep(until: $0) })
        @Sendable func write(_ value: Bytes, _ lock: HeldLock) async throws {
            _ = try await store.txn(
                TxnRequest(success: [.put(PutRequest(key: "k", value: value))]), fencedBy: lock.token)
        }
        let paused = try await startDeafHolder(time: withoutTimers) { try await write("old", $0) }
        time.advance(by: .seconds(1_000))
        #expect(!isHeld)
        let expiry = Task { try await store.run() }
        defer { expiry.cancel() }
        try await mutex(on: store, time: time.source).withLock { try await write("new", $0) }
        mayEnd.withLock { $0 = true }
        let error = await failure(of: paused)
        #expect(error?.code == .lockLost && (error?.cause as? CoordinationError)?.code == .fenced)
        #expect(try await store.get("k")?.value == "new")
    }

    @Test func `a waiter that lost its lease queues again`() async throws {
        let holder = try await startDeafHolder(time: time.source)
        let waiter = Task { try await mutex(on: store, time: time.source).withLock { $0.token } }
        try await eventually { try await store.locks().first?.waiters.count == 1 }
        let first = try #require(try await store.locks().first?.waiters.first)
        try await store.revokeLease(first.lease)
        mayEnd.withLock { $0 = true }
        try await holder.value
        #expect(try await waiter.value.number > first.token.number)
    }

    @Test func `a passed deadline ends the work, and the lock is still released`() async throws {
        await #expect(throws: ResilienceError.self) {
            try await Deadline(after: .seconds(1), from: time.now).run(on: time.source) {
                try await mutex(on: store, time: time.source).withLock { _ in time.advance(by: .seconds(2)) }
            }
        }
        #expect(store.snapshot.leaseCount == 0)
    }
}
