import ApusCoordination
import ApusKV
import ApusPrimitives
import TestSupport
import Testing

@Suite struct LockInputTests {
    private let store = EmbeddedStore(time: ManualTime().source)

    private var locks: LockClient { LockClient(store: store, holder: "test", time: ManualTime().source) }

    private func errorText(_ body: () async throws -> Void) async -> String {
        await #expect(throws: CoordinationError.self) { try await body() }?.description ?? ""
    }

    @Test(arguments: ["", "a#b", "a\n", String(repeating: "x", count: 257)])
    func `an invalid name is rejected`(_ name: String) async {
        #expect(await errorText { try await locks.mutex(name).withLock { _ in } }.contains("invalid lock name"))
    }

    @Test func `an invalid size is rejected`() async {
        #expect(
            await errorText { try await locks.semaphore("s", permits: 0).withPermit { _ in } }.contains("0 permits"))
        #expect(await errorText { try await locks.barrier("b", parties: 129).wait() }.contains("129 parties"))
    }

    @Test func `two spellings of a name are one lock`() async throws {
        let message = try await locks.mutex("caf\u{E9}").withLock { _ in
            await errorText { try await locks.mutex("cafe\u{301}").withLock(waitingAtMost: .zero) { _ in } }
        }
        #expect(message.hasPrefix("lock busy"))
    }

    @Test func `a damaged claim is named, and a full queue rejects claims`() async throws {
        for index in 1..<LockClient.maxClaims { try await store.put(Bytes("apus/locks/m#\(index)"), "?") }
        #expect(await errorText { try await locks.mutex("m").withLock { _ in } }.contains("apus/locks/m#1 "))
        try await store.put("apus/locks/m#0", "?")
        #expect(await errorText { try await locks.mutex("m").withLock { _ in } }.hasPrefix("overloaded"))
        #expect(try await store.locks().isEmpty && store.snapshot.leaseCount == 0)
    }

    @Test func `the largest barrier opens`() async throws {
        let barrier = locks.barrier("b", parties: DistributedBarrier.maxParties)
        try await withThrowingDiscardingTaskGroup { group in
            for _ in 0..<DistributedBarrier.maxParties { group.addTask { try await barrier.wait() } }
        }
        #expect(store.snapshot.count == 0)
    }
}
