import ApusTesting
import TestTiers
import Testing

struct WorkflowCallTests {
    struct Agency: App {
        static let components: [any Component.Type] = [Trips.self, Seats.self]
    }

    struct Wish: Codable, PartitionKeyed {
        var partitionKey: String = "ada"
        let action: String
        var seats: [String] = []
    }

    struct Trips: Component {
        static let migrations =
            BackgroundTables.migrations + [SQLMigration("1", statements: ["CREATE TABLE trips (guest TEXT NOT NULL)"])]
        static let partitionKey: PartitionKey? = .input(tables: ["trips": "guest"])
        static let wish = RPCMethod<Wish, String>("Trips.Wish", .idempotent)
        static let paid = WorkflowSignal<Int>("paid")

        static func build(_ app: ComponentContext) {
            let seats = app.peer(Seats.self)
            let trip = app.workflow(
                Workflow("trip") { (wish: Wish, step) -> Void in
                    do {
                        try await step.transaction("open") { sql -> Void in
                            try sql.execute("INSERT INTO trips VALUES (\(wish.partitionKey))")
                        }
                        for seat in wish.seats { try await step.call(seats, Seats.hold, seat) }
                        try await step.report("held")
                        if try await step.wait(for: paid) == 0 { try await step.undo(Seats.hold) }
                    } catch let error where error is WorkflowError || error is WorkflowCancellation {
                        try await step.undoAll()
                        try await step.report("released")
                    }
                })
            app.expose(wish, to: .anyone) { wish in
                switch wish.action {
                case "progress": return try await trip.progress(of: "t", as: String.self) ?? "none"
                case "delivery": return try await trip.delivery(of: paid, key: "k", to: "t")?.rawValue ?? "none"
                default: break
                }
                return try await app.database.transaction { sql in
                    switch wish.action {
                    case "start": try "\(trip.start(id: "t", wish, in: sql))"
                    case "pay": try "\(trip.send(paid, 0, to: "t", key: "k", in: sql))"
                    default: try "\(trip.cancel(id: "t", reason: "ill", in: sql))"
                    }
                }
            }
        }
    }

    @Test(.tags(.engines), arguments: Tier.cases(["sqlite"], system: ["postgres"]))
    func `a workflow calls a peer's step, and undoes it after a rejection or a cancellation`(engine: String)
        async throws
    {
        try await Agency.test(on: engine) { app in
            func wish(_ action: String, _ seats: String..., as guest: String) async throws -> String {
                try await app.settled().call(Trips.wish, Wish(partitionKey: guest, action: action, seats: seats))
            }
            #expect(try await wish("start", "a", "taken", as: "rejected") == "true")
            #expect(try await wish("progress", as: "rejected") == "released")
            #expect(try await app.takeJournal(of: Seats.self) == ["hold a", "release a"])

            for guest in ["cancelled", "paid"] {
                #expect(try await wish("start", "b", "c", as: guest) == "true")
                #expect(try await wish("progress", as: guest) == "held")
                #expect(try await app.takeJournal(of: Seats.self) == ["hold b", "hold c"])
            }
            #expect(try await wish("cancel", as: "cancelled") == "true")
            #expect(try await wish("progress", as: "cancelled") == "released")
            #expect(app.calls(undoing: Seats.hold) == ["taken", "a", "c", "b"])
            #expect(try await app.takeJournal(of: Seats.self) == ["release b", "release c"])

            #expect(try await wish("delivery", as: "paid") == "none")
            #expect(try await wish("pay", as: "paid") == "true")
            #expect(try await wish("delivery", as: "paid") == "taken")
            #expect(try await app.takeJournal(of: Seats.self) == ["release c"])
            let phases = try await app.runs(of: Trips.self).filter { $0.workflow == "trip" }.map(\.phase.rawValue)
            #expect(phases.sorted() == ["cancelled", "completed", "completed"])
        }
    }

    @Test func `a call is undone after the peer has purged its barrier, and a rejected undo parks the run`()
        async throws
    {
        try await Agency.test(logLevel: .critical) { app in
            app.allowFailures(of: "trip")
            for (guest, days) in [("recent", 0), ("old", 100)] {
                try await app.call(Trips.wish, Wish(partitionKey: guest, action: "start", seats: [guest]))
                try await app.settled().advance(by: .seconds(days * 86_400))
                try await app.database(of: Seats.self).execute("DELETE FROM apus_barrier")
                try await app.call(Trips.wish, Wish(partitionKey: guest, action: "cancel"))
                try await app.settled()
            }
            #expect(try await app.takeJournal(of: Seats.self) == ["hold old", "hold recent", "release old"])
            let parked = try await app.runs(of: Trips.self).filter { $0.phase == .stuck }
            #expect(parked.map(\.id) == ["/recent/trip/t"] && parked.first?.pending?.name == "undo Seats.Hold")
        }
    }

    @Test(.tags(.prove), arguments: [1, 2])
    func `a transaction and a call take effect once, and a cancellation undoes the call, under every fault`(
        partitions: Int
    ) async throws {
        var options = ExplorationOptions(combinations: 0)
        options.faults = partitions == 1 ? [.crashAfter, .lostResponse, .duplicatedRequest] : [.crashBefore]
        options.partitions = partitions
        options.workers = 1
        try await Agency.explore(options) { app in
            for wish in [Wish(action: "start", seats: ["a"]), Wish(action: "cancel")] {
                while (try? await app.call(Trips.wish, wish)) == nil { try await app.settled() }
                try await app.settled()
            }
        } check: { app throws in
            let journal: [String] = try await app.query(Seats.self, "SELECT entry FROM journal ORDER BY 1").map {
                try $0.decode(at: 0)
            }
            #expect(journal == ["hold a", "release a"])
            #expect(try await app.query(Trips.self, "SELECT guest FROM trips").count == 1)
        }
    }
}
