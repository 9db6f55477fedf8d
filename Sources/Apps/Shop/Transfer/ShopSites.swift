import ApusSQL
import Foundation

/// The databases of all services, open for maintenance, in the order of `ShopPart.stored`.
struct ShopSites: Sendable {
    private(set) var all: [DataSite] = []

    /// Those that are in use, wherever moves have taken them from `location`.
    init(startingAt location: DataLocation) async throws {
        try await open { try await DataSite($0, at: location, for: .maintenance).orWhereverItWent() }
        for site in all where try await site.database.read({ try site.isVacant($0) }) {
            close()
            throw DataFailure("\(site.location) does not hold a complete shop: it has no data of \(site.part)")
        }
    }

    /// Those at `location`, to be written to.
    init(creatingAt location: DataLocation) async throws {
        if case .folder(let folder) = location { try ShopFolder.prepare(folder, flag: "--to") }
        try await open { try await DataSite($0, at: location, for: .maintenance, creates: true) }
        for site in all { try await site.database.migrate([]) }
    }

    private mutating func open(_ site: (ShopPart) async throws -> DataSite) async throws {
        do {
            for part in ShopPart.stored { all.append(try await site(part)) }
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
                try await held[0].execute("SET LOCAL search_path = \(raw: site.part.schema)")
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
