import ApusCoordination
import ApusPrimitives
import TestSupport

/// Contenders for one lock, which a check lets arrive and leave one by one.
final class LockStage: Sendable {
    typealias Work = @Sendable (HeldLock) async throws -> Void

    private struct State {
        var tasks: [String: Task<Void, any Error>] = [:]
        var inside: [String: HeldLock] = [:]
        var dismissed: Set<String> = []
    }

    let name: String
    let store: any CoordinationStore
    private let state = Locked(State())

    private init(_ subject: CoordinationConformance.Subject) {
        name = subject.key("lock").text
        store = subject.store
    }

    /// A check after which all contenders are cancelled, and no claim may be left.
    static func check(_ name: String, _ body: @escaping @Sendable (LockStage) async throws -> Void)
        -> CoordinationConformance.Check
    {
        CoordinationConformance.Check(name) { subject in
            let stage = LockStage(subject)
            var failure: (any Error)?
            do { try await body(stage) } catch { failure = error }
            for holder in stage.state.withLock({ $0.tasks.keys.sorted() }) { await stage.cancel(holder) }
            if let failure { throw failure }
            try CoordinationConformance.expectEqual(try await stage.status(), nil)
        }
    }

    /// Its leases outlast any check.
    func client(_ holder: String) -> LockClient {
        LockClient(store: store, holder: holder, leaseTTLSeconds: 3_600)
    }

    func status() async throws -> LockStatus? {
        try await store.locks().first { $0.name == name }
    }

    /// Starts contenders, each when the one before is in the queue.
    func arrive(_ holders: String..., by take: @escaping @Sendable (LockClient, @escaping Work) async throws -> Void)
        async throws
    {
        for holder in holders {
            let task = Task { try await take(client(holder)) { try await self.stay(holder, $0) } }
            state.withLock { $0.tasks[holder] = task }
            try await eventually {
                try await status().map { ($0.holders + $0.waiters).contains { $0.holder == holder } } ?? false
            }
        }
    }

    /// Waits until exactly these contenders hold the lock, and compares the listing.
    @discardableResult
    func expect(holding: [String], waiting: [String] = [], line: Int = #line) async throws -> [HeldLock] {
        try await eventually { state.withLock { $0.inside.keys.sorted() } == holding.sorted() }
        let status = try await status()
        let held = state.withLock { state in holding.compactMap { state.inside[$0] } }
        try CoordinationConformance.expectEqual(status?.holders.map(\.holder), holding, line: line)
        try CoordinationConformance.expectEqual(status?.waiters.map(\.holder), waiting, line: line)
        try CoordinationConformance.expectEqual(status?.holders.map(\.token), held.map(\.token), line: line)
        return held
    }

    /// Ends the work of a contender, and throws what its call threw.
    func leave(_ holder: String) async throws {
        state.withLock { _ = $0.dismissed.insert(holder) }
        try await state.withLock { $0.tasks[holder] }?.value
    }

    func cancel(_ holder: String) async {
        let task = state.withLock { $0.tasks[holder] }
        task?.cancel()
        _ = await task?.result
    }

    private func stay(_ holder: String, _ held: HeldLock) async throws {
        state.withLock { $0.inside[holder] = held }
        defer { state.withLock { $0.inside[holder] = nil } }
        try await eventually(within: .seconds(3_600)) { state.withLock { $0.dismissed.contains(holder) } }
    }
}
