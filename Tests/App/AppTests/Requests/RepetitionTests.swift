import ApusTesting
import TestTiers
import Testing

@testable import ApusApp

/// Callers use the same IDs and keys with the same input, which names no user.
struct RepetitionTests {
    struct Kitchen: App {
        static let components: [any Component.Type] = [Counter.self, Terrace.self]
    }

    struct Wish: Codable, PartitionKeyed {
        var partitionKey: String = "table"
        let action: String
    }

    struct Counter: Component {
        static let migrations = BackgroundTables.migrations + Seats.migrations

        static func build(_ app: ComponentContext) { RepetitionTests.build(app, as: "counter") }
    }

    struct Terrace: Component {
        static let migrations = Counter.migrations
        static let partitionKey: PartitionKey? = .input(tables: [:], local: ["journal"])

        static func build(_ app: ComponentContext) { RepetitionTests.build(app, as: "terrace") }
    }

    private static func method(of place: String) -> RPCMethod<Wish, Bool> { RPCMethod("\(place).Wish") }

    private static func build(_ app: ComponentContext, as place: String) {
        let saga = app.saga("order", of: Int.self, steps: [.transaction("cook") { _, sql in try sql.note("saga") }])
        let vote = WorkflowSignal<Int>("vote")
        let poll = app.workflow(
            Workflow("poll") { (_: Int, step) -> Void in
                for _ in 0..<9 {
                    _ = try await step.wait(for: vote)
                    try await step("count") { try await app.database.transaction { try $0.note("vote") } }
                }
            })
        let remind = JobKind<String>("remind")
        app.job(remind) { user, _ in try await app.database.transaction { try $0.note("remind \(user)") } }
        app.expose(method(of: place), to: .anyone) { wish in
            if wish.action == "saga" { return try await saga.start(id: "1", 0) }
            if wish.action == "once" {
                return try await app.once("order", key: "1", for: 0) {
                    try $0.execute("INSERT INTO journal VALUES ('once')") == 1
                }
            }
            return try await app.database.transaction { sql in
                switch wish.action {
                case "workflow": return try poll.start(id: "1", 0, in: sql)
                case "restart": return try poll.restart(id: "1", 0, in: sql)
                case "end": return try poll.cancel(id: "1", reason: "closed", immediately: true, in: sql)
                case "signal": return try poll.send(vote, 1, to: "1", key: "1", in: sql)
                case "cancel": return try app.cancel(remind, key: "1", in: sql)
                default:
                    try app.enqueue(remind, "\(Caller.current)", key: "1", delay: .seconds(5), in: sql)
                    return true
                }
            }
        }
    }

    /// One component, as its callers see it.
    private struct Place {
        let app: TestApp
        let component: any Component.Type

        /// Returns for each caller the result, or the status of the rejection.
        @discardableResult
        func request(_ action: String, as users: String?...) async throws -> [String] {
            var results: [String] = []
            for user in users {
                do {
                    results.append("\(try await app.call(method(of: component.name), Wish(action: action), as: user))")
                } catch let problem as Problem { results.append("\(problem.status)") }
            }
            return results
        }

        func effects() async throws -> [String] {
            try await app.advance(by: .seconds(6))
            return try await app.takeJournal(of: component)
        }
    }

    private func inEachPlace(on engine: String, _ body: (Place) async throws -> Void) async throws {
        try await Kitchen.test(on: engine) { app in
            for component in Kitchen.components { try await body(Place(app: app, component: component)) }
        }
    }

    @Test(.tags(.engines), arguments: Tier.cases(["sqlite"], system: ["postgres"]))
    func `only its caller repeats a saga, a workflow or once`(engine: String) async throws {
        try await inEachPlace(on: engine) { place throws in
            for action in ["saga", "workflow"] {
                #expect(
                    try await place.request(action, as: "ada", "bob", nil, "ada") == ["true", "409", "409", "false"])
            }
            try await place.request("once", as: "ada", "bob", "ada")
            #expect(try await place.effects() == ["once", "once", "saga"])
        }
    }

    @Test func `work that was stored without its caller is still repeated`() async throws {
        try await inEachPlace(on: "sqlite") { place throws in
            for action in ["saga", "workflow", "signal", "job"] { try await place.request(action, as: "ada") }
            try await place.app.database(of: place.component).transaction { sql in
                try sql.execute("UPDATE apus_saga_ids SET fingerprint = \(Fingerprint.of(0))")
                try sql.execute("UPDATE apus_workflows SET caller = NULL")
                try sql.execute("UPDATE apus_workflow_signals SET idempotency_key = '1' WHERE name = 'vote'")
            }
            for action in ["saga", "workflow", "signal"] {
                #expect(try await place.request(action, as: "ada") == ["false"])
            }
            #expect(try await place.request("job", as: "ada", "bob") == ["true", "409"])
        }
    }

    @Test func `a workflow is restarted by its user or by the application, and stays that user's`() async throws {
        try await inEachPlace(on: "sqlite") { place throws in
            try await place.request("workflow", as: "ada")
            try await place.request("end", as: "ada")
            #expect(try await place.request("restart", as: "bob", nil, "ada") == ["409", "true", "false"])
            try await place.request("end", as: "ada")
            #expect(try await place.request("restart", as: "bob", "ada") == ["409", "true"])
            #expect(try await place.request("signal", as: "ada") == ["true"])
            #expect(try await place.effects() == ["vote"])
        }
    }

    @Test func `a user does not repeat the request of an anonymous caller`() async throws {
        try await inEachPlace(on: "sqlite") { place throws in
            for action in ["saga", "workflow"] {
                #expect(try await place.request(action, as: nil, "ada", "", nil) == ["true", "409", "409", "false"])
            }
        }
    }

    @Test(.tags(.engines), arguments: Tier.cases(["sqlite"], system: ["postgres"]))
    func `each caller has its own keys for signals`(engine: String) async throws {
        try await inEachPlace(on: engine) { place throws in
            try await place.request("workflow", as: "ada")
            #expect(
                try await place.request("signal", as: "ada", "bob", "ada", "bob") == ["true", "true", "false", "false"])
            #expect(try await place.effects() == ["vote", "vote"])
        }
    }

    @Test(.tags(.engines), arguments: Tier.cases(["sqlite"], system: ["postgres"]))
    func `a user's job is not replaced by another user until it has ended`(engine: String) async throws {
        try await inEachPlace(on: engine) { place throws in
            #expect(try await place.request("job", as: "ada", "ada", "bob") == ["true", "true", "409"])
            #expect(try await place.effects() == ["remind ada"])
            // Work without a caller replaces any job, which remains its user's.
            #expect(try await place.request("job", as: "bob", nil, "ada") == ["true", "true", "409"])
            #expect(try await place.request("cancel", as: "ada") + place.request("job", as: "ada") == ["true", "true"])
            #expect(try await place.effects() == ["remind ada"])
        }
    }
}
