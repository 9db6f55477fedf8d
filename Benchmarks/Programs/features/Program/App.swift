// An ordinary application, written as the guides teach and without any tuning. `run.py` times it beside its peers.

import ApusApp
import ApusPrimitives
import Foundation

@main struct Features: App {
    /// Some rows have their own components, so that their limits and background work do not affect the other rows.
    static let variant: String? = ProcessInfo.processInfo.environment["FEATURES_VARIANT"]

    static let components: [any Component.Type] =
        switch variant {
        case "json": [Prices.self, Shipments.self]
        case "upload": [Albums.self]
        case "login": [Accounts.self]
        case "rate-limit": [LimitedPrices.self]
        case "peer": [Checkout.self, Prices.self]
        default: [Catalog.self, Bank.self, Work.self, Orders.self, Live.self]
        }

    static let login: [LoginProvider] = variant == "login" ? [.sessions(of: Accounts.self, userPrefix: "own:")] : []

    static var middleware: [any MiddlewareProtocol<Request, Response, ServiceContext>] {
        ProcessInfo.processInfo.environment["FEATURES_MIDDLEWARE"] == nil ? [] : [NoStore()]
    }
}

/// A minimal middleware, which adds one header.
struct NoStore: RouterMiddleware {
    func handle(
        _ request: Request, context: ServiceContext,
        next: @concurrent (Request, ServiceContext) async throws -> Response
    ) async throws -> Response {
        var response = try await next(request, context)
        response.headers[.cacheControl] = "no-store"
        return response
    }
}

struct Item: Codable {
    let id: Int
    let shelf: Int
    let title: String
    let cents: Int
    let createdAt: Date
}

struct Listing: Codable {
    let shelf: Int
    let cursor: String?
    let limit: Int?
}

struct Note: Codable { let text: String }

struct Catalog: Component {
    static let migrations: [SQLMigration] = [
        SQLMigration(
            "1 tables",
            statements: [
                """
                CREATE TABLE items (id BIGINT PRIMARY KEY, shelf BIGINT NOT NULL, title TEXT NOT NULL,
                    cents BIGINT NOT NULL, created_at TIMESTAMPTZ NOT NULL)
                """,
                "CREATE INDEX items_by_shelf ON items (shelf, id)",
                "CREATE TABLE notes (id UUID NOT NULL PRIMARY KEY, author TEXT NOT NULL, body TEXT NOT NULL)",
            ])
    ]
    static let item: RPCMethod<Int, Item> = .init("Catalog.Item", .safe, rest: "GET /items/{id}")
    static let readItem: RPCMethod<Int, Item> = .init("Catalog.ReadItem", .safe, rest: "GET /read/items/{id}")
    static let list: RPCMethod<Listing, SQLPage<Item>> = .init("Catalog.List", .safe, rest: "GET /items")
    static let addNote: RPCMethod<Note, NoContent> = .init("Catalog.AddNote", rest: "POST /notes")

    static func build(_ app: ComponentContext) {
        app.expose(item, to: .users) { id in
            let items = try await app.database.query("SELECT * FROM items WHERE id = \(id)", as: Item.self)
            guard let item = items.first else { throw Problem.notFound("There is no such item.") }
            return item
        }
        app.expose(readItem, to: .users) { id in
            let item = try await app.database.read {
                try $0.queryOne("SELECT * FROM items WHERE id = \(id)", as: Item.self)
            }
            guard let item else { throw Problem.notFound("There is no such item.") }
            return item
        }
        app.expose(list, to: .users) { listing in
            try await app.database.page(
                "SELECT * FROM items WHERE shelf = \(listing.shelf)", orderedBy: [.ascending("id")],
                after: listing.cursor, limit: listing.limit)
        }
        app.expose(addNote, to: .users) { note in
            try await app.database.execute("INSERT INTO notes VALUES (\(UUID()), \(Caller.current.user), \(note.text))")
            return NoContent()
        }
    }
}

struct Transfer: Codable {
    let from: Int
    let to: Int
    let cents: Int
}

struct Balance: Codable { let cents: Int }

struct Bank: Component {
    static let migrations: [SQLMigration] = [
        SQLMigration(
            "1 tables",
            statements: [
                "CREATE TABLE accounts (id BIGINT PRIMARY KEY, cents BIGINT NOT NULL)",
                """
                CREATE TABLE transfers (id UUID NOT NULL PRIMARY KEY, source BIGINT NOT NULL, target BIGINT NOT NULL,
                    cents BIGINT NOT NULL)
                """,
            ])
    ]
    static let send: RPCMethod<Transfer, Balance> = .init("Bank.Send", rest: "POST /transfers")

    static func build(_ app: ComponentContext) {
        app.expose(send, to: .users) { transfer in
            let id = UUID()
            return try await app.database.transaction { sql in
                let cents: Int = try sql.queryValue("SELECT cents FROM accounts WHERE id = \(transfer.from)") ?? 0
                guard cents >= transfer.cents else { throw Problem.conflict("The balance is too low.") }
                try sql.execute("UPDATE accounts SET cents = cents - \(transfer.cents) WHERE id = \(transfer.from)")
                try sql.execute("UPDATE accounts SET cents = cents + \(transfer.cents) WHERE id = \(transfer.to)")
                try sql.execute(
                    "INSERT INTO transfers VALUES (\(id), \(transfer.from), \(transfer.to), \(transfer.cents))")
                return Balance(cents: cents - transfer.cents)
            }
        }
    }
}

/// The payload of all background work: the time of its request, in microseconds since 1970.
struct Stamp: Codable { let sentAt: Int }

struct Stamps: Codable {
    let sentAt: Int
    let count: Int
}

/// The number of handled jobs, workflows and events, and the microseconds from the last one's request to its handler.
struct Tally: Codable {
    static let current: Locked<Tally> = .init(Tally(count: 0, delay: 0))

    let count: Int
    let delay: Int

    static func record(_ stamp: Stamp) {
        let now = Int(Date().timeIntervalSince1970 * 1e6)
        current.withLock { $0 = Tally(count: $0.count + 1, delay: now - stamp.sentAt) }
    }
}

struct Work: Component {
    static let migrations: [SQLMigration] = BackgroundTables.migrations
    static let nothing: JobKind<Stamp> = .init("nothing")
    static let enqueue: RPCMethod<Stamps, NoContent> = .init("Work.Enqueue", rest: "POST /jobs")
    static let start: RPCMethod<Stamp, NoContent> = .init("Work.Start", rest: "POST /workflows")
    static let tally: RPCMethod<NoContent, Tally> = .init("Work.Tally", .safe, rest: "GET /tally")

    static func build(_ app: ComponentContext) {
        app.job(nothing) { stamp, _ in Tally.record(stamp) }
        let steps = app.workflow(
            Workflow("steps") { (stamp: Stamp, step) -> Int in
                let first = try await step("first") { 1 }
                let second = try await step("second") { first + 1 }
                return try await step("third") { () -> Int in
                    Tally.record(stamp)
                    return second + 1
                }
            })
        app.expose(enqueue, to: .users) { stamps in
            try await app.database.transaction { sql in
                for _ in 0..<stamps.count { try app.enqueue(nothing, Stamp(sentAt: stamps.sentAt), in: sql) }
                return NoContent()
            }
        }
        app.expose(start, to: .users) { stamp in
            let id = UUID().uuidString
            _ = try await app.database.transaction { try steps.start(id: id, stamp, in: $0) }
            return NoContent()
        }
        app.expose(tally, to: .anyone) { _ in Tally.current.withLock { $0 } }
    }
}

struct Order: Codable {
    let id: UUID
    let sentAt: Int
    /// The key that the events of several orders share, or nil if the order's ID is its key.
    let sharedKey: String?
}

struct Orders: Component {
    static let migrations: [SQLMigration] = [
        SQLMigration(
            "1 tables", statements: ["CREATE TABLE orders (id UUID NOT NULL PRIMARY KEY, buyer TEXT NOT NULL)"])
    ]
    static let placed: Event<Order> = .init("placed")
    static let ticked: Event<Stamp> = .init("ticked")
    static let place: RPCMethod<Stamp, NoContent> = .init("Orders.Place", rest: "POST /orders")
    static let placeKeyed: RPCMethod<Stamp, NoContent> = .init("Orders.PlaceKeyed", rest: "POST /keyed/orders")
    static let tick: RPCMethod<Stamp, NoContent> = .init("Orders.Tick", rest: "POST /ticks")

    static func build(_ app: ComponentContext) {
        for (method, sharedKey) in [(place, nil), (placeKeyed, "orders")] {
            app.expose(method, to: .users) { stamp in
                let order = Order(id: UUID(), sentAt: stamp.sentAt, sharedKey: sharedKey)
                return try await app.database.transaction { sql in
                    try sql.execute("INSERT INTO orders VALUES (\(order.id), \(Caller.current.user))")
                    try sql.publish(placed, order, key: sharedKey ?? order.id.uuidString)
                    return NoContent()
                }
            }
        }
        app.expose(tick, to: .users) { stamp in
            try await app.database.transaction { sql in
                try sql.publish(ticked, stamp, key: "ticks")
                return NoContent()
            }
        }
    }
}

struct Token: Codable {
    let number: Int
    let sentAt: Int
}

struct TokenRange: Codable {
    let first: Int
    let count: Int
}

struct Live: Component {
    static let migrations: [SQLMigration] =
        StreamTables.migrations + [
            SQLMigration(
                "1 tables",
                statements: [
                    "CREATE TABLE receipts (id UUID NOT NULL)",
                    "CREATE TABLE keyed_receipts (number BIGSERIAL, id UUID NOT NULL, sent_at BIGINT NOT NULL)",
                ])
        ]
    static let subscriptions: [any AnyEvent] = [Orders.placed, Orders.ticked]
    static let generate: RPCMethod<TokenRange, NoContent> = .init("Live.Generate", rest: "POST /tokens")
    static let tokenInterval: Duration = .milliseconds(5)

    static func build(_ app: ComponentContext) {
        app.on(Orders.placed) { order, sql in
            Tally.record(Stamp(sentAt: order.sentAt))
            if order.sharedKey == nil {
                try sql.execute("INSERT INTO receipts VALUES (\(order.id))")
            } else {
                try sql.execute("INSERT INTO keyed_receipts (id, sent_at) VALUES (\(order.id), \(order.sentAt))")
            }
        }
        app.stream("GET /ticks", of: Orders.ticked, as: Stamp.self, to: .anyone) { stamp in [.toEveryone(stamp)] }
        let tokens: StreamHandle<Token> = app.stream("GET /tokens", as: Token.self, to: .anyone)
        app.expose(generate, to: .users) { range in
            let start = ContinuousClock.now
            for index in 0..<range.count {
                try await Task.sleep(until: start + tokenInterval * (index + 1))
                let sentAt = Int(Date().timeIntervalSince1970 * 1e6)
                try await tokens.send(.toEveryone(Token(number: range.first + index, sentAt: sentAt)))
            }
            return NoContent()
        }
    }
}
