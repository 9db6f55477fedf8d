import ApusTesting
import Testing

/// An application with a call, a saga, a setting, and an event that has two subscribers.
struct Theater: App {
    static let components: [any Component.Type] = [Seats.self, Bookings.self, Mailer.self, Audit.self]
}

/// A component that records its effects in a table, where a repeated one would show.
protocol Journaling: Component {}

extension Journaling {
    static var migrations: [SQLMigration] {
        [SQLMigration("1 journal", statements: ["CREATE TABLE journal (entry TEXT NOT NULL)"])]
    }
}

extension SQLConnection {
    func note(_ entry: String) throws { try execute("INSERT INTO journal VALUES (\(entry))") }
}

extension TestApp {
    func journal(of component: any Component.Type) async throws -> [String] {
        try await database(of: component).query("SELECT entry FROM journal ORDER BY rowid").map {
            try $0.decode("entry")
        }
    }

    @discardableResult
    func book(_ seat: String, id: String = "1") async throws -> SagaOutcome {
        try await call(Bookings.book, Booking(id: id, seat: seat), as: "ada")
    }
}

@discardableResult
func expectProblem(_ status: Int, at location: SourceLocation = #_sourceLocation, _ body: () async throws -> Void) async
    -> Problem?
{
    do {
        try await body()
        Issue.record("expected a problem with status \(status)", sourceLocation: location)
        return nil
    } catch {
        #expect((error as? Problem)?.status == status, "\(error)", sourceLocation: location)
        return error as? Problem
    }
}

func expectAppError(_ text: String, at location: SourceLocation = #_sourceLocation, _ body: () async throws -> Void)
    async
{
    do {
        try await body()
        Issue.record("expected an error with '\(text)'", sourceLocation: location)
    } catch {
        #expect((error as? AppError)?.description.contains(text) == true, "\(error)", sourceLocation: location)
    }
}

struct Booking: Codable, Equatable {
    let id: String
    let seat: String
}

struct Seats: Journaling {
    static let price: RPCMethod<String, Int> = .init("Seats.Price", .safe)
    static let hold: StepMethod<String> = .init("Seats.Hold")

    static func build(_ app: ComponentContext) {
        app.serve(price) { _ in 500 }
        app.serve(hold) { seat, sql in
            try sql.note("hold \(seat)")
            if seat == "taken" { throw Problem.conflict("The seat is taken.") }
        } undo: { seat, sql in
            try sql.note("release \(seat)")
        }
    }
}

struct Bookings: Journaling {
    static let book: RPCMethod<Booking, SagaOutcome> = .init("Bookings.Book", .idempotent, rest: "PUT /bookings/{id}")
    static let booked: ApusApp.Event<String> = .init("booked")
    static let maxCents: Setting<Int> = .init("maxCents", default: 1_000, in: 1...10_000)

    static func build(_ app: ComponentContext) {
        let seats = app.peer(Seats.self)
        let limit = app.setting(maxCents)
        let open = SagaStep<Booking>.transaction("open") { booking, sql in
            try sql.note("open")
            if booking.seat == "closed" { throw SagaAbort("The sale is closed.") }
        } undo: { _, sql in
            try sql.note("cancel")
        }
        let confirm = SagaStep<Booking>.transaction("confirm") { booking, sql in
            try sql.publish(booked, booking.seat)
            if booking.seat == "broken" { try sql.execute("INSERT INTO journal SELECT NULL AS secret_value") }
            if booking.seat == "typo" { try sql.execute("INSERT INTO jornal VALUES ('confirm')") }
        }
        let saga = app.saga("book", of: Booking.self, steps: [open, .call(seats, Seats.hold) { $0.seat }, confirm])
        app.expose(book, to: .users, example: Booking(id: "1", seat: "A1")) { booking in
            let cents = try await seats.call(Seats.price, booking.seat)
            guard cents <= limit.value else { throw Problem.conflict("The price is above the limit.") }
            return try await saga.run(id: booking.id, booking) { try $0.note("start") }
        }
    }
}

struct Mailer: Journaling {
    static let subscriptions: [any AnyEvent] = [Bookings.booked]

    static func build(_ app: ComponentContext) {
        app.on(Bookings.booked) { seat, sql in
            try sql.note(seat)
            if seat == "bounce" { throw Problem.badGateway("The mail bounced.") }
        }
    }
}

struct Audit: Journaling {
    static let subscriptions: [any AnyEvent] = [Bookings.booked]

    static func build(_ app: ComponentContext) {
        app.on(Bookings.booked) { seat, sql in try sql.note(seat) }
    }
}
