import ApusTesting
import Testing

@testable import ApusApp

/// Sagas that a request starts, and whose end it asks for later.
struct StartedSagaTests {
    struct Parcel: Codable, UserKeyed {
        let id: String
        let userKey: String
        var isLost = false
    }

    struct Depot: Component {
        static let migrations = [SQLMigration("1", statements: ["CREATE TABLE calls (entry TEXT NOT NULL)"])]
        static let shelve = TCCMethod<Parcel>("Depot.Shelve")

        static func build(_ app: ComponentContext) {
            @Sendable func note(_ entry: String) async throws {
                try await app.database.execute("INSERT INTO calls VALUES (\(entry))")
            }
            app.serveExternal(shelve) { parcel, _ in
                let isFirst = try await app.database.query("SELECT 1 FROM calls WHERE entry = \("try " + parcel.id)")
                    .isEmpty
                try await note("try " + parcel.id)
                if isFirst { throw SagaWait("a free shelf", pause: .seconds(2)) }
                if parcel.isLost { throw Problem.notFound("The parcel is lost.") }
            } confirm: { parcel, _ in
                try await note("confirm " + parcel.id)
            } cancel: { parcel, _ in
                try await note("cancel " + parcel.id)
            }
        }
    }

    struct Parcels: Component {
        static let migrations = [
            SQLMigration(
                "1",
                statements: [
                    "CREATE TABLE parcels (id TEXT PRIMARY KEY, sender TEXT NOT NULL)",
                    "CREATE TABLE ends (parcel TEXT NOT NULL, outcome TEXT NOT NULL)",
                ])
        ]
        static let partitionKey: PartitionKey? = .user(groups: [
            PartitionedTables("parcels", id: "id", key: .column("sender"), children: ["ends": "parcel"])
        ])
        static let maxRunning = Setting("maxRunning", default: 5, in: 1...10)
        static let send = RPCMethod<Parcel, NoContent>("Parcels.Send")
        static let steps = RPCMethod<String, [String]>("Parcels.Steps", .safe)
        static let ends = RPCMethod<NoContent, [String]>("Parcels.Ends", .safe)

        static func build(_ app: ComponentContext) {
            app.configureSagas(maxConcurrent: app.setting(maxRunning), retention: .seconds(30 * 86_400))
            let shelve: SagaStep<Parcel> = .tcc(
                app.peer(Depot.self), Depot.shelve, named: "shelve", confirmName: "hand over",
                retry: RetryPolicy(maxAttempts: 1)
            ) { $0 }
            let saga = app.saga("parcel", of: Parcel.self, steps: [shelve]) { parcel, outcome, sql in
                let text = "\(outcome.id) \(outcome.phase) \(outcome.reason ?? "-")"
                try sql.execute("INSERT INTO ends VALUES (\(parcel.id), \(text))")
            }
            app.expose(send, to: .users) { parcel in
                try await saga.withCapacity(maxWait: .seconds(1)) { _ = try await saga.start(id: parcel.id, parcel) }
                return NoContent()
            }
            app.expose(steps, to: .users) { id in
                try await saga.status(of: id, maxWait: .seconds(5))?.steps.map { "\($0.name) \($0.phase)" } ?? []
            }
            app.inFirstPartition {
                app.expose(ends, to: .anyone) { _ in
                    try await app.database.query("SELECT outcome FROM ends ORDER BY parcel", as: String.self)
                }
            }
        }
    }

    struct Post: App {
        static let components: [any Component.Type] = [Depot.self, Parcels.self]
    }

    @Test func `a step waits without using an attempt, and each end is written once`() async throws {
        try await Post.test { app in
            try await app.call(Parcels.send, Parcel(id: "a/1", userKey: "ada"), as: "ada")
            try await app.call(Parcels.send, Parcel(id: "b", userKey: "bob", isLost: true), as: "bob")
            let steps = try await app.call(Parcels.steps, "a/1", as: "ada")
            #expect(steps == ["shelve succeeded", "hand over succeeded"])
            let stepsOfOther = try await app.call(Parcels.steps, "a/1", as: "bob")
            #expect(stepsOfOther.isEmpty)

            try await app.settled()
            let ends = try await app.call(Parcels.ends, NoContent())
            #expect(ends == ["a/1 succeeded -", "b compensated The parcel is lost."])
            let calls = try await app.database(of: Depot.self).query(
                "SELECT entry FROM calls ORDER BY 1", as: String.self)
            #expect(calls == ["cancel b", "confirm a/1", "try a/1", "try a/1", "try b", "try b"])
        }
    }

    @Test func `a saga whose end cannot be written is parked`() async throws {
        try await Post.test { app in
            app.allowFailures(of: "parcel")
            try await app.database(of: Parcels.self).execute("DROP TABLE ends")
            try await app.call(Parcels.send, Parcel(id: "a", userKey: "ada"), as: "ada")
            try await app.settled()
            let saga = try #require(try await app.sagas(of: Parcels.self).first)
            #expect(saga.phase == .stuck)
            #expect(saga.error?.hasPrefix("cannot write the end of the saga") == true)
        }
    }
}
