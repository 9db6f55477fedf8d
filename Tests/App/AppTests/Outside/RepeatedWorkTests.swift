import ApusPrimitives
import ApusTesting
import Testing

@testable import ApusApp

/// A process crashes while the provider works on its request, and the next process gets a bare 409 for the same key.
struct RepeatedWorkTests {
    struct Till: Component {
        static let migrations = BackgroundTables.migrations + AdoptionTests.Plain.migrations
        static let begin = RPCMethod<String, String>("Till.Begin")
        static let job = JobKind<String>(
            "charge", retry: RetryPolicy(maxAttempts: 99, baseDelay: .seconds(5), maxDelay: .seconds(600)))
        static let due = Event<String>("due")
        static let subscriptions: [any AnyEvent] = [due]

        static func build(_ app: ComponentContext) throws {
            // The dependencies of a test outlive a crash, but the memory of a process does not.
            try app.dependency(UnresolvedKeys.dependency).withLock { $0 = UnresolvedKeys() }
            let charge: @Sendable (String) async throws -> Void = { key in
                let response = try await app.http.send(
                    "POST", "https://bank.invalid", headers: ["Idempotency-Key": key])
                try await app.database.transaction { try $0.note("\(response.status)") }
            }
            let action = SagaStep<String>.task("charge", deadline: .seconds(86_400)) { key, _ in try await charge(key) }
            let undo = SagaStep<String>.task("refund", { _, _ in }, undo: { key, _ in try await charge(key) })
            let abort = SagaStep<String>.task("abort") { _, _ in throw SagaAbort("declined") }
            let sagas = [
                "action": app.saga("action", of: String.self, steps: [action]),
                "undo": app.saga("undo", of: String.self, steps: [undo, abort]),
            ]
            app.job(job) { key, _ in try await charge(key) }
            app.onMessage(due) { key, _ in try await charge(key) }
            app.expose(begin, to: .anyone) { kind in
                if kind == "job" { try await app.database.transaction { try app.enqueue(job, kind, in: $0) } }
                _ = try await sagas[kind]?.start(id: kind, kind)
                return kind
            }
        }
    }

    static let kinds: [String] = ["action", "undo", "job", "event"]

    private func begin(_ kind: String, in app: TestApp) async throws {
        if kind == "event" { try app.publish(Till.due, kind) }
        _ = try await app.call(Till.begin, kind)
        try await app.advance(by: .seconds(1))
    }

    /// Crashes during the first call. The provider then responds with 409 for `busy`, and afterwards with 201.
    private func crash(during kind: String, busy: Duration, in app: TestApp) async throws {
        app.fake([
            .http { _ in
                try await app.time.sleep(for: .seconds(60))
                return OutboundResponse()
            }
        ])
        try await begin(kind, in: app)
        try app.stop(Till.self)
        try await app.advance(by: .seconds(1))
        let end = app.time.now() + busy
        app.fake([.http { _ in OutboundResponse(status: app.time.now() < end ? 409 : 201) }])
        try await app.start(Till.self)
    }

    @Test(arguments: kinds) func `work that runs again waits for the result of its earlier attempt`(kind: String)
        async throws
    {
        try await SingleApp<Till>.test(logLevel: .critical) { app throws in
            try await crash(during: kind, busy: .seconds(120), in: app)
            try await app.advance(by: .seconds(600))
            #expect(try await app.journal(of: Till.self) == ["201"])
        }
    }

    @Test(arguments: kinds) func `the first run of any work gets a conflict immediately`(kind: String) async throws {
        try await SingleApp<Till>.test(logLevel: .critical) { app throws in
            app.fake([.http { _ in OutboundResponse(status: 409) }])
            try await begin(kind, in: app)
            #expect(try await app.journal(of: Till.self) == ["409"])
        }
    }

    @Test func `a conflict that lasts an hour is the result`() async throws {
        try await SingleApp<Till>.test(logLevel: .critical) { app throws in
            try await crash(during: "job", busy: .seconds(86_400), in: app)
            try await app.advance(by: .seconds(3_500))
            #expect(try await app.journal(of: Till.self) == [])
            try await app.advance(by: .seconds(1_000))
            #expect(try await app.journal(of: Till.self) == ["409"])
        }
    }
}
