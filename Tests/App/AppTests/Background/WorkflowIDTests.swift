import ApusTesting
import TestTiers
import Testing

@testable import ApusApp

struct WorkflowIDTests {
    struct Billing: App {
        static let components: [any Component.Type] = [Trials.self]
    }

    struct Trials: Component {
        static let migrations = BackgroundTables.migrations + Seats.migrations
        static let partitionKey: PartitionKey? = .user(tables: [:], local: ["journal"])
        static let start = RPCMethod<String, Bool>("Trials.Start", .idempotent)
        static let restart = RPCMethod<String, Bool>("Trials.Restart", .other)

        static func build(_ app: ComponentContext) {
            let trial = app.workflow(
                Workflow("trial") { (plan: String, step) in
                    try await step.sleep("trial", for: .seconds(60))
                    try await step("bill") { attempt in
                        _ = try await app.once("bill", key: attempt.idempotencyKey, for: 0) { sql in
                            try sql.note(plan)
                            return true
                        }
                    }
                })
            app.expose(restart, to: .users) { plan in
                try await app.database.transaction { try trial.restart(id: "t", plan, in: $0) }
            }
            app.expose(start, to: .users) { plan in
                try await app.database.transaction { try trial.start(id: "t", plan, in: $0) }
            }
        }
    }

    @Test(.tags(.engines), arguments: Tier.cases(["sqlite"], system: ["postgres"]))
    func `a repetition finds the run after its purge, and another input is a conflict`(engine: String) async throws {
        try await Billing.test(on: engine) { app in
            #expect(try await app.call(Trials.start, "basic", as: "ada"))
            for _ in 1...2 {
                #expect(try await !app.call(Trials.start, "basic", as: "ada"))
                await expectProblem(409) { try await app.call(Trials.start, "premium", as: "ada") }
                try await app.settled().purgeTrials()
            }
            #expect(try await app.takeJournal(of: Trials.self) == ["basic"])
        }
    }

    @Test(.tags(.engines), arguments: Tier.cases(["sqlite"], system: ["postgres"]))
    func `only a restart begins again, and only after the end`(engine: String) async throws {
        try await Billing.test(on: engine) { app in
            for plan in ["basic", "family", "premium"] {
                #expect(try await app.call(Trials.restart, plan, as: "ada"))
                #expect(try await !app.call(Trials.restart, plan, as: "ada"))
                await expectProblem(409) { try await app.call(Trials.restart, "other", as: "ada") }
                #expect(try await !app.settled().call(Trials.start, plan, as: "ada"))
                if plan == "family" { try await app.purgeTrials() }
            }
            #expect(try await app.takeJournal(of: Trials.self) == ["basic", "family", "premium"])
        }
    }

    @Test(.tags(.engines), arguments: Tier.cases(["sqlite"], system: ["postgres"]))
    func `the ID of a run from before IDs were recorded is kept too`(engine: String) async throws {
        try await Billing.test(on: engine) { app in
            let database: any SQLDatabase = try app.database(of: Trials.self)
            #expect(try await app.call(Trials.start, "basic", as: "ada"))
            try await database.execute("DELETE FROM apus_saga_ids")
            try await database.execute(#"DELETE FROM apus_migrations WHERE "group" = 'apus.app.workflow-ids'"#)
            try await database.migrate([RunID.workflowMigration])
            #expect(try await !app.call(Trials.start, "basic", as: "ada"))
            await expectProblem(409) { try await app.call(Trials.start, "premium", as: "ada") }
            try await app.settled().purgeTrials()
            #expect(try await !app.call(Trials.start, "basic", as: "ada"))
        }
    }

    @Test(.tags(.engines), arguments: Tier.cases(["sqlite"], system: ["postgres"]))
    func `an ID is forgotten a year after its run has gone`(engine: String) async throws {
        try await Billing.test(on: engine) { app in
            func startsAfter(days: Int64) async throws -> Bool {
                try await app.database(of: Trials.self).execute(
                    "UPDATE apus_saga_id_dates SET at_ms = at_ms - \(days * 86_400_000)")
                // The purge is weekly, and in a test it can be a day late.
                try await app.advance(by: .seconds(9 * 86_400))
                return try await app.settled().call(Trials.start, "basic", as: "ada")
            }
            #expect(try await app.call(Trials.start, "basic", as: "ada"))
            for _ in 1...2 { #expect(try await !startsAfter(days: 400)) }
            try await app.purgeTrials()
            for days: Int64 in [0, 340] { #expect(try await !startsAfter(days: days)) }
            #expect(try await startsAfter(days: 30))
        }
    }
}

extension TestApp {
    fileprivate func purgeTrials() async throws {
        try await database(of: WorkflowIDTests.Trials.self).transaction { sql in
            try sql.execute("DELETE FROM apus_workflow_events")
            try sql.execute("DELETE FROM apus_workflows WHERE name = 'trial'")
        }
    }
}
