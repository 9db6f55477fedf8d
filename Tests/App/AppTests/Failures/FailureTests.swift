import ApusPrimitives
import ApusTesting
import Foundation
import NIOCore
import TestTiers
import Testing

/// An error means the same in every kind of background work.
struct FailureTests {
    typealias Place = Workshop.Place
    typealias Work = Workshop.Work
    typealias Bench = Workshop.Bench

    private static let runs: [Place] = [.saga, .job, .workflow]

    /// Begins the work, and lets two hours pass, which covers all retries.
    private func run(
        _ work: Work, in place: Place, faking fakes: [Fake] = [], check: (TestApp) async throws -> Void = { _ in }
    ) async throws {
        try await Workshop.test(faking: [work.fake] + fakes, logLevel: .critical) { app in
            _ = try await app.call(Bench.begin, place, as: "ada")
            try await app.advance(by: .seconds(7_200))
            try await check(app)
            for name in ["work", "steps"] { app.allowFailures(of: name) }
        }
    }

    private static func callProvider(_ tools: Workshop.Tools) async throws {
        var client: OutboundClient = tools.app.http
        client.policy.retry = nil
        _ = try await client.send("GET", "https://provider.invalid").decode(Int.self)
    }

    @Test(arguments: Place.allCases)
    func `a 4xx is permanent`(place: Place) async throws {
        let work = Work { _, _ in throw Problem.notFound("There is no such part.") }
        try await run(work, in: place) { app in
            #expect(app.deadLetters(Bench.ordered).count == (place == .event ? 1 : 0))
        }
        #expect(work.attempts == 1)
        #expect(work.undos == (place == .saga ? 1 : 0))
    }

    @Test(arguments: Place.allCases)
    func `an abort is permanent wherever it is thrown`(place: Place) async throws {
        for error in [SagaAbort("no"), WorkflowAbort("no"), PoisonMessage("no")] as [any Error] {
            let work = Work { _, _ in throw error }
            try await run(work, in: place)
            #expect(work.attempts == 1, "\(type(of: error))")
        }
    }

    @Test(arguments: Place.allCases, [408, 429, 500, 502, 504])
    func `a temporary failure is retried`(place: Place, status: Int) async throws {
        let work = Work { attempt, _ in if attempt < 3 { throw Problem(status: status) } }
        try await run(work, in: place) { try await $0.settled() }
        #expect(work.attempts == 3)
        #expect(work.undos == 0)
    }

    @Test(arguments: Place.allCases)
    func `a database error that a peer has turned into a 4xx is retried`(place: Place) async throws {
        let work = Work { attempt, tools in _ = try await tools.store.call(Workshop.Store.add, attempt - 2) }
        try await run(work, in: place) { try await $0.settled() }
        #expect(work.attempts == 3)
        #expect(work.undos == 0)
    }

    @Test(arguments: runs)
    func `an outage costs no attempt`(place: Place) async throws {
        let errors: [any Error] = [
            SQLError(.busy, "the table is locked"), SQLError(.full, "the disk is full"),
            SQLError(.unavailable, "no connection"), Problem.unavailable("The database is busy."),
        ]
        for error in errors {
            let work = Work { attempt, _ in if attempt < 6 { throw error } }
            try await run(work, in: place) { try await $0.settled() }
            #expect(work.attempts == 6, "\(error)")
            #expect(work.undos == 0, "\(error)")
        }
    }

    @Test(arguments: runs, [nil, 502, 503, 504] as [Int?])
    func `a provider that is down costs no attempt`(place: Place, status: Int?) async throws {
        let calls = Locked(0)
        let provider: Fake = .http { _ in
            let call: Int = calls.withLock {
                $0 += 1
                return $0
            }
            if call > 4 { return try OutboundResponse(json: 1) }
            guard let status else { throw IOError(errnoCode: ECONNREFUSED, reason: "connect") }
            return OutboundResponse(status: status)
        }
        let work = Work { _, tools in try await Self.callProvider(tools) }
        try await run(work, in: place, faking: [provider]) { try await $0.settled() }
        #expect(calls.withLock { $0 } == 5)
        #expect(work.undos == 0)
    }

    @Test(arguments: runs)
    func `an outage that never ends uses up the attempts`(place: Place) async throws {
        let work = Work { _, _ in throw Problem.unavailable("The service is down.") }
        try await run(work, in: place)
        #expect((4...60).contains(work.attempts))
    }

    @Test(arguments: runs, [(404, 1), (422, 1), (401, 3), (403, 3), (409, 3), (429, 3), (500, 3)])
    func `the status of a provider decides whether it is retried`(place: Place, case: (status: Int, attempts: Int))
        async throws
    {
        let work = Work { _, tools in try await Self.callProvider(tools) }
        try await run(work, in: place, faking: [.http { _ in OutboundResponse(status: `case`.status) }])
        #expect(work.attempts == `case`.attempts)
    }

    @Test(arguments: runs)
    func `a programming error parks the run, and fails the test`(place: Place) async throws {
        let mistakes: [(text: String, body: Work.Body)] = [
            ("has no `Caller`", { _, _ in _ = try Caller.current.user }),
            ("has no `Caller`", { _, tools in _ = try await tools.store.call(Workshop.Store.whoAmI) }),
            ("no method Bench.Begin", { _, tools in _ = try await tools.store.call(Bench.begin, .job) }),
            ("no_such_table", { _, tools in try await tools.app.database.execute("DELETE FROM no_such_table") }),
        ]
        for mistake in mistakes {
            let work = Work(mistake.body)
            try await run(work, in: place) { app in
                // A new process tries other stuck runs again.
                try await app.crash(Bench.self)
                try await app.advance(by: .seconds(120))
                let error = await #expect(throws: AppError.self) { try await app.settled() }
                #expect(error?.description.contains(mistake.text) == true, "\(error as Any)")
            }
            #expect(work.attempts == 1, "\(mistake.text)")
            #expect(work.undos == 0, "\(mistake.text)")
        }
    }

    @Test(.tags(.engines), arguments: Tier.cases(["sqlite"], system: ["postgres"]), runs)
    func `the errors of both engines have the same classes`(engine: String, place: Place) async throws {
        let work = Work { attempt, tools in
            _ = try await tools.store.call(Workshop.Store.add, attempt - 1)
            try await tools.app.database.execute("DELETE FROM no_such_table")
        }
        try await Workshop.test(on: engine, faking: [work.fake]) { app in
            _ = try await app.call(Bench.begin, place, as: "ada")
            await expectAppError("no_such_table") { try await app.settled() }
            for name in ["work", "steps"] { app.allowFailures(of: name) }
        }
        #expect(work.attempts == 2)
        #expect(work.undos == 0)
    }

    @Test func `a parked saga continues when an operator retries it`() async throws {
        let work = Work { attempt, _ in if attempt == 1 { _ = try Caller.current.user } }
        try await run(work, in: .saga) { app in
            let parked: SagaStatus = try #require(try await app.sagas(of: Bench.self).first)
            #expect(parked.phase == .stuck)
            let operating = try SagaCoordinator(
                database: app.database(of: Bench.self), owner: "command",
                logger: .init(label: "test") { _ in SwiftLogNoOpLogHandler() })
            try await operating.perform(
                RunRequest(
                    requestID: "1", run: .init(type: .saga, id: parked.id), action: .init(.retry), payload: "",
                    by: "test", reason: "fixed"))
            #expect(try await app.settled().sagas(of: Bench.self).map(\.phase) == [.succeeded])
        }
        #expect(work.undos == 0)
    }

    @Test func `an event waits for the repair of a statement, but not for a caller`() async throws {
        let statement = Work { attempt, tools in
            if attempt < 3 { try await tools.app.database.execute("DELETE FROM no_such_table") }
        }
        try await run(statement, in: .event) { #expect($0.deadLetters(Bench.ordered).isEmpty) }
        #expect(statement.attempts == 3)
        let caller = Work { _, _ in _ = try Caller.current.user }
        try await run(caller, in: .event) { #expect($0.deadLetters(Bench.ordered).count == 1) }
        #expect(caller.attempts == 1)
    }
}
