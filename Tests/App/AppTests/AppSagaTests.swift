import ApusTesting
import Testing

@testable import ApusApp

struct AppSagaTests {
    struct Resale: App {
        static let components: [any Component.Type] = [Seats.self, Bookings.self, Payments.self, Agency.self]
    }

    struct Payments: Journaling {
        static let charge: StepMethod<String> = .init("Payments.Charge")

        static func build(_ app: ComponentContext) {
            app.serveExternal(charge) { _, key in
                try await app.database.transaction { try $0.note("charge \(key)") }
            } undo: { _, key in
                try await app.database.transaction { try $0.note("refund \(key)") }
            }
        }
    }

    struct Agency: Component {
        static let book: RPCMethod<Booking, Bool> = .init("Agency.Book", .idempotent)

        static func build(_ app: ComponentContext) {
            let steps: [SagaStep<Booking>] = [
                .call(app.peer(Payments.self), Payments.charge) { $0.seat },
                .sleep("cooling off", for: .seconds(600)),
                .call(app.peer(Seats.self), Seats.hold) { $0.seat },
            ]
            let saga = app.saga("book", of: Booking.self, steps: steps)
            app.expose(book, to: .anyone) { try await saga.start(id: $0.id, $0) }
        }
    }

    @Test(arguments: [true, false])
    func `a step takes effect once when a crash loses its response`(callerCrashes: Bool) async throws {
        try await Theater.test { app in
            let victim: any Component.Type = callerCrashes ? Bookings.self : Seats.self
            app.crash(victim, after: Seats.hold)
            let outcome = try await app.book("A1")
            #expect(outcome.phase == .succeeded)
            #expect(app.calls(to: Seats.hold) == ["A1", "A1"])
            #expect(try await app.journal(of: Seats.self) == ["hold A1"])
            #expect(try await app.journal(of: Bookings.self) == ["start", "open"])
            #expect(try await app.settled().events(Bookings.booked) == ["A1"])
        }
    }

    @Test func `the barrier rejects an action that arrives after its compensation`() async throws {
        try await Theater.test { app in
            func send(_ operation: SagaOperation) async throws {
                let branch = BranchCall(operation, transactionID: "t", branch: "b")
                _ = try await app.peer(Seats.self).call(Seats.hold.method, .init(branch: branch, input: "A1"))
            }
            try await send(.compensation)
            await expectProblem(409) { try await send(.action) }
            #expect(try await app.journal(of: Seats.self) == [])
        }
    }

    @Test(arguments: [
        ("taken", "The seat is taken.", ["start", "open", "cancel"]), ("closed", "The sale is closed.", ["start"]),
    ])
    func `a rejection undoes only the steps that took effect`(seat: String, reason: String, journal: [String])
        async throws
    {
        try await Theater.test { app in
            let outcome = try await app.book(seat)
            #expect(outcome.phase == .compensated)
            #expect(outcome.reason == reason)
            #expect(try await app.journal(of: Bookings.self) == journal)
            #expect(try await app.journal(of: Seats.self) == [])
        }
    }

    @Test func `a wrong statement parks the saga, and undoes nothing`() async throws {
        try await Theater.test(logLevel: .critical) { app in
            app.allowFailures(of: "book")
            let outcome: SagaOutcome = try await app.book("typo")
            #expect(outcome.phase == .running)
            #expect(try await app.sagas(of: Bookings.self).map(\.phase) == [.stuck])
            #expect(try await app.journal(of: Seats.self) == ["hold typo"])
        }
    }

    @Test func `a rejected value compensates, and is hidden from the client`() async throws {
        try await Theater.test { app in
            let outcome = try await app.book("broken")
            #expect(outcome.reason == "The step confirm failed.")
            #expect(try await app.sagas(of: Bookings.self).first?.error?.contains("secret_value") == true)
            #expect(try await app.journal(of: Seats.self) == ["hold broken", "release broken"])
            #expect(try await app.settled().events(Bookings.booked) == [])
        }
    }

    @Test func `an ID starts one saga`() async throws {
        try await Theater.test { app in
            async let first = app.book("A1")
            let outcomes = try await [app.book("A1"), first, app.book("A1")]
            #expect(outcomes.map(\.phase) == [.succeeded, .succeeded, .succeeded])
            await expectProblem(409) { try await app.book("A2") }
            for id in ["", "a\nb", String(repeating: "x", count: 256)] {
                await expectProblem(400) { try await app.book("A1", id: id) }
            }
            try await app.database(of: Bookings.self).execute("DELETE FROM apus_sagas")
            await expectProblem(410) { try await app.book("A1") }
            #expect(try await app.journal(of: Bookings.self) == ["start", "open"])
        }
    }

    @Test func `two components can use the same saga ID`() async throws {
        try await Resale.test { app in
            try await app.book("A1")
            try await app.call(Agency.book, Booking(id: "1", seat: "A2"))
            try await app.advance(by: .seconds(599))
            #expect(try await app.journal(of: Seats.self) == ["hold A1"])
            try await app.advance(by: .seconds(1))
            #expect(try await app.journal(of: Seats.self) == ["hold A1", "hold A2"])
        }
    }

    @Test func `a saga waits for a stopped peer`() async throws {
        try await Resale.test { app in
            try app.stop(Payments.self)
            try await app.call(Agency.book, Booking(id: "1", seat: "A1"))
            try await app.advance(by: .seconds(90))
            try await app.start(Payments.self)
            #expect(try await app.settled().sagas(of: Agency.self).map(\.phase) == [.succeeded])
        }
    }

    @Test func `an external step has one key for each saga`() async throws {
        try await Resale.test { app in
            app.crash(Agency.self, after: Payments.charge)
            for booking in [Booking(id: "1", seat: "taken"), Booking(id: "2", seat: "A1")] {
                try await app.call(Agency.book, booking)
                try await app.settled()
            }
            let entries = try await app.journal(of: Payments.self).map { $0.split(separator: " ").map(String.init) }
            let hasFirstKey = entries.map { $0[1] == entries[0][1] }
            #expect(entries.map(\.first) == ["charge", "charge", "refund", "charge"])
            #expect(hasFirstKey == [true, true, true, false])
        }
    }
}
