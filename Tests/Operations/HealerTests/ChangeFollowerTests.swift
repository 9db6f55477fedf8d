import ApusConsole
import ApusPrimitives
import Logging
import TestSupport
import Testing

@testable import ApusHealer

struct ChangeFollowerTests {
    private final class SlowSource: AuditSource {
        let name = "slow"
        let mayRespond = Locked(false)

        func entries() async throws -> [AuditEntry] {
            try await eventually { self.mayRespond.withLock { $0 } }
            return []
        }
    }

    @Test func `an evaluation does not wait for a slow timeline, and a later one gets the result`() async throws {
        let source = SlowSource()
        let sources = ConsoleSources(additions: ConsoleAdditions(auditSources: [source]))
        let follower = ChangeFollower(ChangeManager(sources, author: "healer", logger: Logger(label: "test")))
        try await withThrowingTaskGroup(of: Void.self) { group in
            defer { group.cancelAll() }
            group.addTask { await follower.run() }
            #expect(await follower.changes(at: 1_000).asOf < 1_000)
            source.mayRespond.withLock { $0 = true }
            try await eventually { await follower.changes(at: 2_000).asOf == 2_000 }
        }
    }
}
