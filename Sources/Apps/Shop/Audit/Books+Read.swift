import ApusApp
import ApusPlacement
import ApusSQL
import Foundation

extension Books {
    /// Reads what all services have written down.
    init(at location: DataLocation) async throws {
        guard case .directory(let folder) = location else {
            self = try await Self.snapshot(at: location)
            return
        }
        if DataDirectory.hasPartitions(in: folder) {
            self = try await Self.partitioned(in: folder)
        } else if let books = try await Books(AuditCopy(of: folder)) {
            self = books
        } else {
            self = try await Self.snapshot(at: location)
        }
    }

    /// Reads a running shop in place, and a stopped one from a copy, which leaves its files as they are.
    private static func partitioned(in folder: URL) async throws -> Books {
        let copy: AuditCopy
        do {
            copy = try await AuditCopy(of: folder)
        } catch let error as AppError where error.cause is FileLock.HeldError {
            return try await snapshot(at: .directory(folder), isRunning: true)
        }
        defer { withExtendedLifetime(copy) {} }
        do {
            return try await snapshot(at: .directory(copy.folder))
        } catch {
            throw AppError("\(error)".replacing(copy.folder.path, with: folder.path), cause: error)
        }
    }

    private static func snapshot(at location: DataLocation, isRunning: Bool = false) async throws -> Books {
        var isRunning = isRunning
        let (partitions, map) = try await DataLayout.shop.readSnapshots(at: location, into: [Int: Books]()) {
            partitions, site, snapshot in
            // A coordinator polls, so it always has a connection.
            if !isRunning, site.schema.name == ShopPart.order.rawValue { isRunning = try await site.hasClients() }
            try await partitions[site.schema.partition, default: Books()].read(site, snapshot)
        }
        var books = Books(combining: partitions, by: map)
        if isRunning { books.leaveOutOpenOrders() }
        return books
    }

    /// Returns nil if the copy is incomplete, because data has moved away or belongs to a partition.
    private init?(_ copy: AuditCopy) async throws {
        defer { withExtendedLifetime(copy) {} }
        for site in copy.sites {
            do {
                guard try await site.isInUse(), try await !site.isPartitioned() else { return nil }
                try await read(site, site.database)
            } catch {
                throw AppError("cannot read \(site.fileName): \(error)")
            }
        }
    }

    private mutating func read(_ site: StoredDatabase, _ database: any SQLDatabase) async throws {
        guard let part = ShopPart(rawValue: site.schema.name) else { return }
        for row in site.isOnServer ? [] : try await database.query("PRAGMA quick_check") {
            let verdict: String = try row.decode(at: 0)
            if verdict != "ok" { damages.append(Discrepancy(subject: "file \(site.fileName)", text: verdict)) }
        }
        self.site = try await database.read { [known = self.site] connection in
            guard let mark = try SiteMark.read(at: site, connection) else { return known }
            return try (known ?? SiteBooks(name: mark.name)).reading(part, connection)
        }
        switch part {
        case .auth, .mail, .dashboard, .gateway: break
        case .user: try await readUsers(database)
        case .inventory:
            try await readInventory(database)
            if try await site.isPartitioned() {
                pools = try await database.read { try InventoryStore.table().pools(at: site.schema.partition, $0) }
            }
        case .payment: try await readPayments(database)
        case .cart:
            try await readCarts(database)
            guard try await site.isPartitioned() else { return }
            carts = try await database.query("SELECT user_id FROM carts ORDER BY user_id").map { try $0.decode(at: 0) }
        case .order:
            try await readOrders(database)
            let rows: [SQLRow] = try await database.read { connection in
                guard try site.tables(connection).contains("order_drafts") else { return [] }
                return try connection.query("SELECT order_id, user_id FROM order_drafts")
            }
            for row in rows { drafts[try row.decode(at: 0)] = try row.decode(at: 1, as: String.self) }
        }
    }

    private mutating func readUsers(_ database: any SQLDatabase) async throws {
        users = try await database.read { connection in
            Set(try connection.query("SELECT id FROM users").map { try $0.decode("id", as: String.self) })
        }
    }

    private mutating func readInventory(_ database: any SQLDatabase) async throws {
        (products, reservations) = try await database.read { connection in
            let products = try Self.products(in: connection)
            let lines = try Self.lines("reservation_lines", in: connection)
            let reservations = try connection.query(
                "SELECT order_id, state FROM reservations ORDER BY order_id"
            ).map { row in
                let id = try row.decode("order_id", as: String.self)
                return Reservation(orderID: id, state: try row.decode("state"), quantities: lines[id] ?? [:])
            }
            return (products, reservations)
        }
    }

    private mutating func readPayments(_ database: any SQLDatabase) async throws {
        (charges, ledger) = try await database.read { connection in
            let charges = try connection.query("SELECT order_id, state FROM charges ORDER BY order_id").map { row in
                Charge(orderID: try row.decode("order_id"), state: try row.decode("state"))
            }
            let ledger = try connection.query("SELECT order_id, amount, currency FROM ledger ORDER BY order_id").map(
                LedgerEntry.init)
            return (charges, ledger)
        }
    }

    private mutating func readCarts(_ database: any SQLDatabase) async throws {
        checkouts = try await database.read { connection in
            let lines = try Self.lines("checkout_lines", in: connection)
            return try connection.query("SELECT order_id, user_id, state FROM checkouts ORDER BY order_id").map { row in
                let id = try row.decode("order_id", as: String.self)
                return Checkout(
                    orderID: id, userID: try row.decode("user_id"), state: try row.decode("state"),
                    quantities: lines[id] ?? [:])
            }
        }
    }

    private mutating func readOrders(_ database: any SQLDatabase) async throws {
        let shard = try await database.read { connection in
            let lines = try Self.lines("order_lines", in: connection)
            var totals: [String: Int64] = [:]
            for row in try connection.query("SELECT order_id, total FROM order_lines") {
                totals[try row.decode("order_id"), default: 0].add(try row.decode("total"))
            }
            // By name: the first shard has a column more, and one prepared statement serves all schemas.
            let orders = try connection.query(
                "SELECT id, user_id, status, total, currency, idempotency_key, reason FROM orders ORDER BY id"
            ).map { row in
                let id = try row.decode("id", as: String.self)
                return Order(
                    id: id, userID: try row.decode("user_id"), status: try row.decode("status"),
                    total: try row.decode("total"), currency: try row.decode("currency"),
                    idempotencyKey: try row.decode("idempotency_key"), lineTotal: totals[id] ?? 0,
                    quantities: lines[id] ?? [:],
                    isDuplicate: OrderCopy.Stage(.cancelled, reason: try row.decode("reason")) == .duplicate)
            }
            let sagas = try connection.query("SELECT id, phase FROM apus_sagas ORDER BY id").map { row in
                Saga(id: try row.decode("id"), phase: try row.decode("phase"))
            }
            return (orders, sagas)
        }
        orders += shard.0
        sagas += shard.1
    }

    static func products(in connection: any SQLConnection) throws -> [Product] {
        try connection.query("SELECT id, initial, available, reserved, sold FROM products ORDER BY position, id").map {
            row in
            Product(
                id: try row.decode("id"), initial: try row.decode("initial"), available: try row.decode("available"),
                reserved: try row.decode("reserved"), sold: try row.decode("sold"))
        }
    }

    /// The quantities of each order in a table of `order_id`, `product_id` and `quantity`.
    private static func lines(_ table: String, in connection: any SQLConnection) throws -> [String: Quantities] {
        var lines: [String: Quantities] = [:]
        for row in try connection.query("SELECT order_id, product_id, quantity FROM \(raw: table)") {
            lines[try row.decode("order_id"), default: [:]][try row.decode("product_id"), default: 0]
                .add(try row.decode("quantity"))
        }
        return lines
    }
}

extension Books.LedgerEntry {
    /// - Parameter row: the columns `order_id`, `amount` and `currency`, in this order.
    init(_ row: SQLRow) throws {
        self.init(orderID: try row.decode(at: 0), amount: try row.decode(at: 1), currency: try row.decode(at: 2))
    }
}
