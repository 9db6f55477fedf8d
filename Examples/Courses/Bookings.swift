import ApusApp
import Foundation

/// The client chooses a random ID, so that it can repeat the request.
struct BookingRequest: Codable { let id: UUID, course: UUID }
struct StaffBookingRequest: Codable { let organisation: UUID, id: UUID, course: UUID }

struct Booking: Codable {
    enum Status: String, Codable { case held, paid, cancelled }

    let id: UUID, course: UUID, owner: String, email: String, title: String, startsAt: Date, price: Decimal
    var status: Status = .held
    var payment: String?
    /// The organisation whose admins see the booking; nil for a private one.
    var organisation: UUID?
}

/// Books and cancels seats, and publishes each change.
struct Bookings: Component {
    static let migrations: [SQLMigration] = BackgroundTables.migrations + StreamTables.migrations + [tables, staff]
    static let tables: SQLMigration = .init(
        "1 bookings",
        statements: [
            """
            CREATE TABLE bookings (
                id UUID NOT NULL PRIMARY KEY, course UUID NOT NULL, owner TEXT NOT NULL, email TEXT NOT NULL, title TEXT NOT NULL,
                starts_at TIMESTAMPTZ NOT NULL, price NUMERIC(7, 2) NOT NULL, status TEXT NOT NULL, payment TEXT)
            """,
            "CREATE UNIQUE INDEX one_seat_each ON bookings (course, owner) WHERE status <> 'cancelled'",
            "CREATE INDEX bookings_by_owner ON bookings (owner, starts_at, id)",
            "CREATE TABLE payments (id TEXT PRIMARY KEY)",
        ])
    static let staff: SQLMigration = .init(
        "2 organisations",
        statements: [
            "ALTER TABLE bookings ADD COLUMN organisation UUID",
            "CREATE INDEX bookings_by_organisation ON bookings (organisation, starts_at, id)",
        ])
    static let changed: Event<Booking> = .init("booking-changed")
    static let subscriptions: [any AnyEvent] = [changed]
    static let secrets: [Secret] = [paymentsKey, hookSecret]
    static let variables: [any AnyVariable] = [paymentsURL]
    static let book: RPCMethod<BookingRequest, Booking> = .init(
        "Bookings.Book", .idempotent, rest: "PUT /bookings/{id}")
    static let cancel: RPCMethod<ByID, NoContent> = .init("Bookings.Cancel", .idempotent, rest: "DELETE /bookings/{id}")
    static let list: RPCMethod<Listing, SQLPage<Booking>> = .init("Bookings.List", .safe, rest: "GET /bookings")
    static let bookAsStaff: RPCMethod<StaffBookingRequest, Booking> = .init(
        "Bookings.BookAsStaff", .idempotent, rest: "PUT /organisations/{organisation}/bookings/{id}")
    static let listOfStaff: RPCMethod<OrganisationListing, SQLPage<Booking>> = .init(
        "Bookings.ListOfStaff", .safe, rest: "GET /organisations/{organisation}/bookings")
    static let hasBegun: Problem = .conflict("The course has begun.")

    static func build(_ app: ComponentContext) {
        let catalog: Peer = app.peer(Catalog.self)
        let checkout: WorkflowHandle<UUID, Void> = addPayments(to: app)
        let tenants: Tenants = Tenants(in: app)

        @Sendable func hold(_ request: BookingRequest, for organisation: UUID?) async throws -> Booking {
            let course: Course = try await catalog.call(Catalog.find, ByID(id: request.course))
            let user: String = try Caller.current.user
            let new = Booking(
                id: request.id, course: course.id, owner: user, email: Caller.current.claims["email"] ?? user,
                title: course.title, startsAt: course.startsAt, price: course.price, organisation: organisation)
            return try await app.once("book", key: request.id.uuidString, for: [course.id, organisation]) { sql in
                guard new.startsAt > app.clock.date else { throw hasBegun }
                try sql.execute(
                    """
                    INSERT INTO bookings (id, course, owner, email, title, starts_at, price, status, organisation)
                    VALUES (\(new.id), \(new.course), \(user), \(new.email), \(new.title), \(new.startsAt), \(new.price),
                        \(new.status), \(organisation))
                    """)
                // Transactions are serializable, so two replicas cannot both take the last seat.
                let taken: Int? = try sql.queryValue(
                    "SELECT COUNT(*) FROM bookings WHERE course = \(course.id) AND status <> 'cancelled'")
                guard let taken, taken <= course.seats else { throw Problem.conflict("The course is full.") }
                try checkout.start(id: new.id.uuidString, new.id, in: sql)
                try sql.publish(changed, new, key: new.id.uuidString)
                return new
            }
        }
        app.expose(book, to: .users) { try await hold($0, for: nil) }
        app.expose(bookAsStaff, to: tenants.members) {
            try await hold(BookingRequest(id: $0.id, course: $0.course), for: $0.organisation)
        }
        app.configure(book, rate: .init(permits: 20, per: .seconds(60)), ignoresUnknownMembers: true)
        app.configure(bookAsStaff, rate: .init(permits: 20, per: .seconds(60)))
        app.expose(cancel, to: .users) { wanted in
            let user: String = try Caller.current.user
            return try await app.database.transaction { sql in
                guard let booking = try find(wanted.id, in: sql), booking.owner == user else {
                    throw Problem.notFound("You have no such booking.")
                }
                guard booking.status != .cancelled else { return NoContent() }
                guard booking.startsAt > app.clock.date else { throw hasBegun }
                try change(booking, to: .cancelled, in: sql)
                if let payment = booking.payment { try app.enqueue(refund, payment, in: sql) }
                return NoContent()
            }
        }
        app.expose(list, to: .users) { listing in
            try await app.database.page(
                "SELECT * FROM bookings WHERE owner = \(Caller.current.user)",
                orderedBy: [.ascending("starts_at"), .ascending("id")], after: listing.cursor, limit: listing.limit)
        }
        app.expose(listOfStaff, to: tenants.admins.or(tenants.keys)) { listing in
            try await app.database.page(
                "SELECT * FROM bookings WHERE organisation = \(listing.organisation)",
                orderedBy: [.ascending("starts_at"), .ascending("id")], after: listing.cursor, limit: listing.limit)
        }
        app.stream("GET /updates", of: changed, as: Booking.self, to: .users) { booking in
            [.toUser(booking.owner, booking)]
        }
        app.document("GET /updates", as: "followBookings")
        // Bookings have personal data, so they are deleted two weeks after their course.
        app.schedule("purge", cron: "30 2 * * MON", timeZone: "Europe/Berlin") { date in
            try await app.database.execute(
                "DELETE FROM bookings WHERE starts_at < \(date.addingTimeInterval(-14 * 86_400))")
        }
    }

    static func find(_ id: UUID, in sql: any SQLConnection) throws -> Booking? {
        try sql.queryOne("SELECT * FROM bookings WHERE id = \(id)", as: Booking.self)
    }

    static func change(_ booking: Booking, to status: Booking.Status, in sql: any SQLConnection) throws {
        var new: Booking = booking
        new.status = status
        try sql.execute("UPDATE bookings SET status = \(status), payment = \(new.payment) WHERE id = \(new.id)")
        try sql.publish(changed, new, key: new.id.uuidString)
    }
}
