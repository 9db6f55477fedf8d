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

        static func build(_ app: ComponentContext) {
            let trial = app.workflow(
                Workflow("trial") { (plan: String, step) in
                    try await step.sleep("trial", for: .seconds(60))
                    try await step("bill") { try await app.database.transaction { try $0.note(plan) } }
                })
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
}

extension TestApp {
    fileprivate func purgeTrials() async throws {
        try await database(of: WorkflowIDTests.Trials.self).transaction { sql in
            try sql.execute("DELETE FROM apus_workflow_events")
            try sql.execute("DELETE FROM apus_workflows WHERE name = 'trial'")
        }
    }
}
