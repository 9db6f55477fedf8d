import ApusApp
import ApusSecurity

/// The databases of a shop as `shop orders` opens them, whether the shop runs or not.
struct OrderDatabases: Sendable {
    private let orders: [StoredDatabase]
    private let users: any SQLDatabase
    private let map: PartitionMap
    private let location: DataLocation
    private var whyMissing: OrderAdmin.Explanation = { _ in nil }
    /// The file names of the databases that have the tables for refunds and addresses.
    private var migrated: Set<String> = []

    init(_ all: [StoredDatabase], map: PartitionMap, at location: DataLocation) async throws {
        guard let accounts = all.first(where: { $0.schema.name == Users.name }) else {
            throw AppError("\(location) has no database of users")
        }
        orders = all.filter { $0.schema.name == Orders.name }
        users = accounts.database
        self.map = map
        self.location = location
        for stored in orders {
            let tables: [String] = try await stored.database.read { try stored.tables($0) }
            if tables.contains("refunds") { migrated.insert(stored.fileName) }
            if tables.contains("order_copies"), stored.fileName == ShopPart.order.schema.fileName() {
                whyMissing = { try await OrderCopies.whyMissing($0, in: stored.database) }
            }
        }
    }

    var admin: OrderAdmin {
        OrderAdmin(
            search: { try await search($0) },
            users: { try await buyers(where: "id IN (\(list: $0))") },
            userID: { try await buyers(where: "email = \($0)").first?.id }, beginRefund: { try await beginRefund($0) },
            whyMissing: whyMissing)
    }

    func isShopRunning() async throws -> Bool {
        for stored in orders where stored.isOnServer {
            if try await stored.hasClients() { return true }
        }
        guard case .directory(let directory) = location else { return false }
        do {
            _ = try await FileLock(DataDirectory.lockPath(in: directory), isOwner: false)
            return false
        } catch {
            return error is FileLock.HeldError
        }
    }

    /// Unlike `UserStore`, this needs no migrated data. A deleted account has no e-mail address.
    private func buyers(where condition: SQLQuery) async throws -> [OrderRecord.Buyer] {
        try await users.query(
            "SELECT id, name, email FROM users WHERE \(condition) AND email LIKE '%@%'", as: OrderRecord.Buyer.self)
    }

    private func search(_ filter: OrderFilter) async throws -> [OrderBatch] {
        let before: PartitionMap = try await map.reloaded()
        var batches: [OrderBatch] = []
        for stored in orders {
            let store = OrderStore(database: stored.database)
            let hasDetails: Bool = migrated.contains(stored.fileName)
            batches.append(try await hasDetails ? store.search(filter) : store.searchWithoutDetails(filter))
        }
        guard !map.partitions.isEmpty else { return batches }
        let after: PartitionMap = try await map.reloaded()
        return zip(orders.map(\.schema.partition), batches).map { number, batch in
            batch.restricted(to: before.slots(of: number).intersection(after.slots(of: number)))
        }
    }

    private func beginRefund(_ request: Refund.Request) async throws -> Bool {
        // A command holds no partition pass, so a concurrent move could miss its write.
        let map: PartitionMap = try await map.reloaded()
        guard !map.partitions.contains(where: map.isMoving) else {
            throw AppError("a resharding is running; wait until it has finished, or refund through the API")
        }
        for stored in orders where stored.schema.partition == map.partition(of: request.order.userID) {
            let store = OrderStore(database: stored.database)
            guard try await store.order(request.order.id) != nil else { continue }
            guard try await store.canStoreRefunds() else {
                throw AppError("this data has not been migrated yet; start the shop with this release first")
            }
            return try await stored.database.transaction { sql in
                guard try OrderStore.insertRefund(request, at: WallClock.system.milliseconds, in: sql) else {
                    return false
                }
                try Refund.job.enqueue(request.orderKey, key: request.order.id, partitionKey: request.userKey, in: sql)
                return true
            }
        }
        throw OrderService.unknownOrder
    }
}
