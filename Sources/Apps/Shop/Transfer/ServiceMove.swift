import ApusSQL
import Foundation

/// Takes the data of one service to another site. No transaction spans services, so each moves by itself.
///
/// The source's transaction keeps writers out from the first row to the end, and its commit decides: a mover that dies earlier
/// leaves the shop as it was, and after it, whoever comes to the target first puts that in use.
struct ServiceMove {
    private let source: DataSite
    private let target: DataSite
    private let copy: TableCopy
    private let identity: String
    private let keyDigest: String?

    /// Checks what can be known beforehand. Nil when the data is at the target already.
    ///
    /// - Parameter keys: the folder of the key files, for data that does not know its key yet.
    init?(from source: DataSite, to target: DataSite, keys: URL?) async throws {
        let (known, digest) = try await source.database.read {
            (try source.residence($0)?.identity, try source.keyDigest($0))
        }
        let there = try await target.database.read { try target.residence($0) }
        if let there, there.identity == known, there.state == .live {
            guard try await Self.isSame(source, target) else { throw Self.occupied(target) }
            return nil
        }
        try await target.database.read { try Self.checkRoom(at: target, for: known, $0) }
        if !target.isOnServer, try await source.clients().contains(true) {
            throw DataFailure(
                "\(source.part) runs on another host, which cannot reach \(target.location); stop it there first")
        }
        // Otherwise a service that starts during the move would migrate the site that its data is leaving.
        try await source.migrate()
        (self.source, self.target) = (source, target)
        copy = try await TableCopy(of: source.part, in: source.database)
        try await copy.checkVersion(of: source.database)
        if source.part.hasKey, digest == nil, let keys {
            keyDigest = KeyFile.digest(try KeyFile(of: source.part, in: keys).read(matching: nil))
        } else {
            keyDigest = digest
        }
        identity = try await source.database.transaction { connection in
            if let found = try source.residence(connection) { return found.identity }
            let new = UUID().uuidString
            try source.settle(new, connection)
            return new
        }
    }

    /// Points an empty target to the source: after an interrupted move, no service may start there without its data.
    func announce() async throws {
        let expected = Residence(identity: identity, state: .arriving, other: source.location.secretText)
        try await target.database.transaction { connection in
            if try target.isVacant(connection) { try target.park([], as: expected, connection) }
        }
    }

    /// - Returns: the number of rows.
    func run() async throws -> Int {
        let origin = try await HeldTransaction.begin(at: source, writes: true)
        defer { origin.rollBack() }
        guard try await origin.read({ try source.residence($0)?.state }) == .live else {
            throw DataFailure("another move has taken the data from \(source)")
        }
        let arrival = Residence(
            identity: identity, state: .arriving, move: UUID().uuidString, other: source.location.secretText)
        let rows = try await fill(from: origin, as: arrival)
        let departure = Residence(
            identity: identity, state: .moved, move: arrival.move, other: target.location.secretText)
        try await origin.transaction { try source.park(copy.tableNames, as: departure, $0) }
        try await origin.commit()
        try await target.activate(arrival)
        return rows
    }

    private func fill(from origin: HeldTransaction, as arrival: Residence) async throws -> Int {
        let destination = try await HeldTransaction.begin(at: target, writes: true)
        defer { destination.rollBack() }
        try await destination.transaction { connection in
            try Self.checkRoom(at: target, for: identity, connection)
            try target.settle(identity, connection)
            if let keyDigest { _ = try target.keyDigest(orRecord: keyDigest, connection) }
        }
        let rows = try await copy.run(from: origin, to: destination)
        try await destination.transaction { connection in
            try target.fenceOrders(connection)
            try target.park(copy.tableNames, as: arrival, connection)
        }
        try await destination.commit()
        return rows
    }

    /// One database has many spellings, and a copy of it has the same identity: only a write tells them apart.
    private static func isSame(_ one: DataSite, _ other: DataSite) async throws -> Bool {
        let mark = UUID().uuidString
        try await one.database.execute("UPDATE shop_residence SET move = \(mark) WHERE state = 'live'")
        return try await other.database.read { try other.residence($0)?.move } == mark
    }

    /// Only what earlier moves of the same data have left may be replaced.
    private static func checkRoom(at target: DataSite, for identity: String?, _ connection: any SQLConnection) throws {
        if let there = try target.residence(connection), there.identity == identity, there.state != .live { return }
        guard try target.isVacant(connection) else { throw occupied(target) }
    }

    private static func occupied(_ target: DataSite) -> DataFailure {
        DataFailure("\(target) already has the data of a shop; choose an empty place with --to")
    }
}
