import ApusPrimitives
import ApusResilience
import Dispatch
import SQLConformance
import TestSupport
import Testing

@testable import ApusSQL

struct SQLiteWriteQueueTests {
    private let database: SQLiteDatabase
    private let begun = Locked<[String]>([])
    private let committed = Locked<Set<String>>([])

    init() throws {
        database = try SQLiteDatabase.inMemory()
    }

    /// Queues a transaction before it returns.
    @discardableResult
    private func write(_ name: String, as caller: Int?, _ body: @escaping @Sendable () -> Void = {})
        -> Task<Void, any Error>
    {
        CallerShares.$caller.withValue(caller) {
            Task.immediate {
                try await database.transaction { _ in
                    begun.withLock { $0.append(name) }
                    body()
                }
                committed.withLock { _ = $0.insert(name) }
            }
        }
    }

    /// Blocks for longer than a group may last.
    private static func beSlow() {
        _ = DispatchSemaphore(value: 0).wait(timeout: .now() + .milliseconds(300))
    }

    @Test func `others wait for one slow body of a caller, and do not share a commit with its next`() async throws {
        let (first, second) = (DispatchSemaphore(value: 0), DispatchSemaphore(value: 0))
        defer { second.signal() }
        write("slow 1", as: 1) {
            first.wait()
            Self.beSlow()
        }
        try await eventually { begun.withLock { !$0.isEmpty } }
        write("slow 2", as: 1) { second.wait() }
        for number in 3...12 { write("slow \(number)", as: 1) }
        write("user", as: 2)
        write("platform", as: nil)
        first.signal()
        try await eventually { committed.withLock { $0 } == ["slow 1", "user", "platform"] }
        second.signal()
        try await eventually { committed.withLock { $0.count } == 14 }
    }

    @Test func `slow bodies that were expected to be quick do not stay in one batch`() async throws {
        let once = try await SQLConformance.makeOnce(on: database)
        let last = DispatchSemaphore(value: 0)
        async let results = SQLConformance.gathered([1, 2], on: database) { (key: Int) in
            _ = try await once(key) { _ in
                if key == 1 { for _ in 0..<2 { Self.beSlow() } } else { last.wait() }
            }
            committed.withLock { _ = $0.insert("\(key)") }
        }
        do {
            defer { last.signal() }
            try await eventually { committed.withLock { $0 } == ["1"] }
        }
        for result in try await results { try result.get() }
    }

    @Test func `a slow body is committed before the next begins, and cancelled ones never run`() async throws {
        let (held, second) = (DispatchSemaphore(value: 0), DispatchSemaphore(value: 0))
        defer { second.signal() }
        write("holder", as: 2) { held.wait() }
        try await eventually { begun.withLock { !$0.isEmpty } }
        write("slow 1", as: 1) { Self.beSlow() }
        write("slow 2", as: 1) { second.wait() }
        let late = (3...12).map { write("slow \($0)", as: 1) }
        held.signal()
        try await eventually { committed.withLock { $0.contains("slow 1") } }
        for task in late {
            task.cancel()
            await #expect(throws: CancellationError.self) { try await task.value }
        }
        second.signal()
        try await write("last", as: 1).value
        #expect(begun.withLock { $0 } == ["holder", "slow 1", "slow 2", "last"])
    }
}
