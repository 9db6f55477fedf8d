import ApusChannels
import ApusPrimitives
import TestSupport
import Testing

@testable import ApusApp

struct HeldWorkTests {
    struct Mirror: App {
        static let components: [any Component.Type] = [Copies.self]
    }

    struct Copies: Component {
        static let migrations = BackgroundTables.migrations
        static let partitionKey: PartitionKey? = .user()
        static let hasCaughtUp = Signal<Void>()
        static let log = Locked<[String]>([])
        static let copy = JobKind<String>("copy")
        static let enqueue = RPCMethod<String, NoContent>("Copies.Enqueue")

        static func build(_ app: ComponentContext) {
            app.startBackgroundWork {
                try await hasCaughtUp.value
                log.withLock { $0.append("caught up") }
            }
            app.job(copy) { user, _ in log.withLock { $0.append(user) } }
            let service = RPCService("Copies") { methods in
                methods.on(enqueue) { user in
                    try await app.withKey(user) {
                        try await app.database.transaction { _ = try app.enqueue(copy, user, in: $0) }
                    }
                    return NoContent()
                }
            }
            app.inEachPartition { app.serve(service) }
        }
    }

    @Test func `a job that a partition's service enqueues waits for the condition`() async throws {
        try await Mirror.runAssembled(in: TemporaryDirectory()) { app in
            let copies = app.runtime.immediateContext.peer(Copies.self)
            for user in ["ada", "bob"] { _ = try await copies.call(Copies.enqueue, user, at: .partition(1)) }
            #expect(Copies.log.withLock { $0.isEmpty })

            Copies.hasCaughtUp.send()
            try await eventually { Copies.log.withLock { $0.count } == 3 }
            #expect(Copies.log.withLock { $0.first } == "caught up")
        }
    }
}
