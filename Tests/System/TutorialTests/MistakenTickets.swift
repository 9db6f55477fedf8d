import ApusPrimitives
import ApusTesting
import Foundation

@testable import tickets

/// The tutorial's application with a payment, into which one mistake at a time can be planted.
struct MistakenTickets: App {
    enum Mistake: String, CaseIterable, Codable {
        case chargeIsNotIdempotent, eventWithoutInbox, holdWithoutBarrier, newIDForEachRequest, checkThenInsert
        case publishAfterCommit, sideEffectInTransaction, deduplicationInMemory, backgroundTask, swallowedError
    }

    static let components: [any Component.Type] = [Seats.self, Payments.self, Bookings.self, Mailer.self]
    static let planted = Locked<Mistake?>(nil)
    /// The number of mails that the mail provider has sent, which no transaction can roll back.
    static let sentOutside = Locked(0)

    static func has(_ mistake: Mistake) -> Bool { planted.withLock { $0 } == mistake }

    struct Seats: Component {
        static let migrations = [
            SQLMigration(
                "1",
                statements: ["CREATE TABLE holds (seat TEXT, buyer TEXT)", "CREATE TABLE steps (key TEXT PRIMARY KEY)"])
        ]
        static let hold = StepMethod<Booking>("Seats.Hold")

        static func build(_ app: ComponentContext) {
            let taken = Problem.conflict("The seat is taken.")
            let holder: @Sendable (Booking) -> SQLQuery = { "SELECT buyer FROM holds WHERE seat = \($0.seat) LIMIT 1" }
            let insert: @Sendable (Booking) -> SQLQuery = { "INSERT INTO holds VALUES (\($0.seat), \($0.buyer))" }
            let take: @Sendable (Booking, any SQLConnection) throws -> Void = { booking, sql in
                guard let buyer = try sql.queryValue(holder(booking), as: String.self) else {
                    try sql.execute(insert(booking))
                    return
                }
                if buyer != booking.buyer { throw taken }
            }
            let release: @Sendable (Booking, any SQLConnection) throws -> Void = { booking, sql in
                try sql.execute("DELETE FROM holds WHERE seat = \(booking.seat) AND buyer = \(booking.buyer)")
            }
            guard has(.holdWithoutBarrier) || has(.checkThenInsert) else { return app.serve(hold, take, undo: release) }
            let remember: @Sendable (String) -> SQLQuery = { "INSERT INTO steps VALUES (\($0)) ON CONFLICT DO NOTHING" }
            app.serveExternal(hold) { booking, key in
                guard has(.checkThenInsert) else { return try await app.database.transaction { try take(booking, $0) } }
                let buyer = try await app.database.read { try $0.queryValue(holder(booking), as: String.self) }
                guard buyer ?? booking.buyer == booking.buyer else { throw taken }
                try await app.database.transaction {
                    if try $0.execute(remember(key)) == 1 { try $0.execute(insert(booking)) }
                }
            } undo: { booking, key in
                try await app.database.transaction { sql in
                    try sql.execute(remember(key))
                    try release(booking, sql)
                }
            }
        }
    }

    struct Payments: Component {
        static let migrations = [SQLMigration("1", statements: ["CREATE TABLE charges (buyer TEXT)"])]
        static let charge = StepMethod<Booking>("Payments.Charge")
        static let chargeOnce = RPCMethod<Booking, NoContent>("Payments.ChargeOnce", .idempotent)

        static func build(_ app: ComponentContext) {
            let insert: @Sendable (Booking, any SQLConnection) throws -> Void = { booking, sql in
                guard booking.buyer != "cy" else { throw Problem.conflict("The card was declined.") }
                try sql.execute("INSERT INTO charges VALUES (\(booking.buyer))")
            }
            app.serve(charge, insert) { booking, sql in
                try sql.execute("DELETE FROM charges WHERE buyer = \(booking.buyer)")
            }
            let seen = Locked<Set<String>>([])
            app.serve(chargeOnce) { booking in
                if has(.deduplicationInMemory), seen.withLock({ $0.contains(booking.id) }) { return NoContent() }
                try await app.database.transaction { sql in
                    let isCharged = try !sql.query("SELECT 1 FROM charges WHERE buyer = \(booking.buyer)").isEmpty
                    if !(isCharged && has(.swallowedError)) { try insert(booking, sql) }
                }
                seen.withLock { _ = $0.insert(booking.id) }
                return NoContent()
            }
        }
    }

    struct Bookings: Component {
        static let migrations = tickets.Bookings.migrations

        static func build(_ app: ComponentContext) {
            let (seats, payments) = (app.peer(Seats.self), app.peer(Payments.self))
            var pay = SagaStep<Booking>.call(payments, Payments.charge) { $0 }
            if has(.chargeIsNotIdempotent) || has(.deduplicationInMemory) || has(.swallowedError) {
                pay = .task("pay") { booking, _ in
                    do {
                        _ = try await payments.call(Payments.chargeOnce, booking)
                    } catch let problem as Problem where problem.status >= 500 && has(.swallowedError) {}
                }
            }
            let saga = app.saga(
                "book", of: Booking.self,
                steps: [
                    .call(seats, Seats.hold) { $0 }, pay,
                    .transaction("confirm") { booking, sql in
                        try sql.execute(
                            "INSERT INTO bookings VALUES (\(booking.id), \(booking.seat), \(booking.buyer))")
                        if !has(.publishAfterCommit) { try sql.publish(tickets.Bookings.booked, booking) }
                    },
                ])
            app.expose(tickets.Bookings.book, to: .users) { request in
                let id = has(.newIDForEachRequest) ? UUID().uuidString : request.id
                let booking = Booking(id: id, seat: request.seat, buyer: try Caller.current.user)
                let outcome = try await saga.run(id: id, booking)
                if has(.publishAfterCommit), outcome.phase == .succeeded {
                    try await app.database.transaction { try $0.publish(tickets.Bookings.booked, booking) }
                }
                return outcome
            }
        }
    }

    struct Mailer: Component {
        static let migrations = tickets.Mailer.migrations
        static let subscriptions = tickets.Mailer.subscriptions

        static func build(_ app: ComponentContext) {
            let insert: @Sendable (Booking) -> SQLQuery = { "INSERT INTO mails VALUES (\($0.buyer), 'yours')" }
            if has(.eventWithoutInbox) {
                app.onMessage(tickets.Bookings.booked) { booking, _ in try await app.database.execute(insert(booking)) }
            } else if has(.backgroundTask) {
                app.on(tickets.Bookings.booked) { booking, _ in
                    Task.detached { try await app.database.execute(insert(booking)) }
                }
            } else {
                app.on(tickets.Bookings.booked) { booking, sql in
                    if has(.sideEffectInTransaction) { sentOutside.withLock { $0 += 1 } }
                    try sql.execute(insert(booking))
                }
            }
        }
    }
}
