import ApusSQL
import Foundation

/// The databases of all services, open for maintenance, in the order of `ShopPart.stored`, and then the further shards of the orders.
struct ShopSites: Sendable {
    private(set) var all: [DataSite] = []

    /// Those that are in use, wherever moves have taken them from `location`.
    init(startingAt location: DataLocation) async throws {
        try await open(ShopPart.stored) { try await DataSite($0, at: location, for: .maintenance).orWhereverItWent() }
        for site in all where try await site.database.read({ try site.isVacant($0) }) {
            close()
            throw DataFailure(
                "\(site.location) does not hold a complete shop: \(site.isOnServer ? site.schema : site.fileName) has no data; \(ShopInstallation.advice)"
            )
        }
        for site in all {
            let count = try await site.checkedShardPlan()?.count ?? 1
            try await open(stride(from: 2, through: count, by: 1)) { try await site.shard($0) }
        }
    }

    /// Those at `location`, to be written to.
    init(creatingAt location: DataLocation, orderShards: Int) async throws {
        if case .folder(let folder) = location { try ShopFolder.prepare(folder, flag: "--to") }
        try await open(ShopPart.stored) { try await DataSite($0, at: location, for: .maintenance, creates: true) }
        try await open(stride(from: 2, through: orderShards, by: 1)) {
            try await DataSite(.order, shard: $0, at: location, for: .maintenance, creates: true)
        }
        for site in all { try await site.database.migrate([]) }
    }

    var orderShards: Int { all.count { $0.part == .order } }

    private mutating func open<Key>(_ keys: some Sequence<Key>, _ site: (Key) async throws -> DataSite) async throws {
        do {
            for key in keys { all.append(try await site(key)) }
        } catch {
            close()
            throw error
        }
    }

    func close() {
        for site in all { site.close() }
    }

    /// Shows `visit` the data of each service in turn, all as of one moment, while the shop goes on.
    func atOneMoment(_ visit: (DataSite, any SQLDatabase) async throws -> Void) async throws {
        var held: [HeldTransaction] = []
        defer { for transaction in held { transaction.rollBack() } }
        if all.allSatisfy({ $0.isOnServer && $0.location == all[0].location }) {
            held = [try await .begin(at: all[0], writes: false)]
            for site in all {
                try await held[0].execute("SET LOCAL search_path = \(raw: site.schema)")
                try await visit(site, held[0])
            }
            return
        }
        // Separate databases have a common moment only while nobody writes to any of them.
        for writes in [true, false] {
            for site in all { held.append(try await .begin(at: site, writes: writes)) }
        }
        for lock in held.prefix(all.count) { try await lock.commit() }
        for (site, snapshot) in zip(all, held.suffix(all.count)) { try await visit(site, snapshot) }
    }
}
