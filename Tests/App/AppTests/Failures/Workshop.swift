import ApusPrimitives
import ApusTesting

/// An application that runs the same replaceable work as a saga's step, a job, a workflow's step and an event's handler.
struct Workshop: App {
    enum Place: String, Codable, CaseIterable {
        case saga, job, workflow, event
    }

    /// The work of a test, which counts its attempts and its compensations.
    final class Work: Sendable {
        typealias Body = @Sendable (_ attempt: Int, Tools) async throws -> Void

        let counts: Locked<(attempts: Int, undos: Int)> = Locked((0, 0))
        private let body: Body

        init(_ body: @escaping Body) { self.body = body }

        var attempts: Int { counts.withLock { $0.attempts } }
        var undos: Int { counts.withLock { $0.undos } }
        var fake: Fake { Workshop.work.faked(self) }

        func run(with tools: Tools) async throws {
            let attempt: Int = counts.withLock {
                $0.attempts += 1
                return $0.attempts
            }
            try await body(attempt, tools)
        }
    }

    struct Tools: Sendable {
        let app: ComponentContext
        let store: Peer
    }

    static let components: [any Component.Type] = [Bench.self, Store.self]
    static let work = Dependency<Work>("work") { _ in Work { _, _ in } }

    struct Store: Component {
        static let migrations = [
            SQLMigration("1", statements: ["CREATE TABLE parts (amount BIGINT CHECK (amount > 0))"])
        ]
        static let add = RPCMethod<Int, NoContent>("Store.Add", .idempotent)
        static let whoAmI = RPCMethod<NoContent, String>("Store.WhoAmI", .idempotent)

        static func build(_ app: ComponentContext) {
            app.serve(add) { amount in
                try await app.database.execute("INSERT INTO parts VALUES (\(amount))")
                return NoContent()
            }
            app.serve(whoAmI) { _ in try Caller.current.user }
        }
    }

    struct Bench: Component {
        static let migrations = BackgroundTables.migrations
        static let begin = RPCMethod<Place, NoContent>("Bench.Begin")
        static let ordered = Event<String>("ordered")
        static let subscriptions: [any AnyEvent] = [ordered]
        /// The policy of the saga's step, the job and the workflow's step.
        static let retry = RetryPolicy(maxAttempts: 3, baseDelay: .seconds(1), maxDelay: .seconds(10))

        static func build(_ app: ComponentContext) throws {
            let tools = Tools(app: app, store: app.peer(Store.self))
            let work: Work = try app.dependency(Workshop.work)
            let step = SagaStep<String>("work", retry: retry) { _, _ in
                try await work.run(with: tools)
            } compensation: { _, _ in
                work.counts.withLock { $0.undos += 1 }
            }
            let saga = app.saga("work", of: String.self, steps: [step])
            let job = JobKind<String>("work", retry: retry)
            app.job(job) { _, _ in try await work.run(with: tools) }
            let workflow = app.workflow(
                Workflow<String, NoContent>("steps") { _, step in
                    try await step("work", retry: retry) { try await work.run(with: tools) }
                    return NoContent()
                })
            app.onMessage(ordered) { _, _ in try await work.run(with: tools) }
            app.expose(begin, to: .users) { place in
                switch place {
                case .saga: try await saga.start(id: "1", "")
                case .job: try await app.database.transaction { try app.enqueue(job, "", in: $0) }
                case .workflow: try await app.database.transaction { _ = try workflow.start(id: "1", "", in: $0) }
                case .event: try await app.database.transaction { try $0.publish(ordered, "", key: "1") }
                }
                return NoContent()
            }
        }
    }
}
