import ApusStorage
import Foundation

/// Checks the flags of `reshard`, creates the new partitions, and writes the goal to the catalog.
struct ReshardPlanner {
    private let partitions: PartitionSet
    private let catalog: PartitionCatalog
    private let found: [Int: PartitionSnapshot]
    private let first: DataLocation
    private var layout: DataLayout { partitions.layout }

    /// Plans on the newest catalog that any partition has, including one at a location in `additions`.
    ///
    /// After a failover, the first partition may no longer know of a partition that has slots.
    init(_ partitions: PartitionSet, additions: [String]) async throws {
        self.partitions = partitions
        first = partitions.firstLocation
        for text in additions {
            let location = try DataLocation(text, from: "--add")
            // The checks of `submit` report a location that cannot be used.
            let numbers: Set<Int> = (try? await Self.numbers(at: location, of: partitions.layout)) ?? []
            for number in numbers.sorted() where number >= partitions.catalog.nextNumber {
                if let copy = try? await partitions.snapshot(of: number, at: location).catalog {
                    partitions.learn(copy)
                }
            }
        }
        found = try await partitions.readSnapshots(partitions.catalog.members.map(\.number))
        catalog = try await partitions.refresh()
    }

    /// Changes nothing if the catalog already has the goal that the flags describe.
    func submit(_ options: ReshardOptions, report: (String) -> Void) async throws {
        if let unknown = options.remove.first(where: { $0 >= catalog.nextNumber }) {
            throw AppError.invalid("--remove: there is no partition \(unknown)")
        }
        let current: [Int] = Set(catalog.goal).sorted()
        let count: Int = options.to ?? current.count
        let removed: Set<Int> = Set(options.remove + current.dropFirst(count)).intersection(current)
        let locations = try await newLocations(options.add, beside: Set(current).subtracting(removed), report: report)
        let addresses: [String?] =
            locations.map(\.secretText) + Array(repeating: nil, count: max(0, count - current.count))
        guard !addresses.isEmpty || !removed.isEmpty else { return }
        guard !catalog.isResharding else {
            throw AppError(
                "another resharding is in progress; wait for it with `\(layout.application) reshard`, or add --cancel")
        }
        if let number = found.keys.sorted().first(where: { found[$0]?.states.values.contains(.stopped) == true }) {
            throw AppError("partition \(number) has stopped slots; see `\(layout.application) partitions`")
        }
        guard current.count - removed.count + addresses.count <= PartitionCatalog.maxPartitions else {
            throw AppError.invalid("--add: there can be at most \(PartitionCatalog.maxPartitions) partitions")
        }
        var next: PartitionCatalog = catalog
        next.beginResharding(adding: addresses, removing: removed)

        // All that could block the resharding is checked before it begins.
        let models: [StoredDatabase] = try await partitions.open(1, for: .maintenance)
        defer { for stored in models { stored.close() } }
        try await PartitionRows(models).validate()
        for number in current.dropFirst() {
            for stored in try await partitions.open(number, for: .maintenance) { stored.close() }
        }
        for location in locations { try await checkIsNotForeign(location) }
        for member in next.members.suffix(addresses.count) { try await create(member, like: models, report: report) }
        try await PartitionRows.validate(next, of: partitions)
        // This must not follow a concurrent `move`, which would leave the new partitions behind.
        guard models[0].location.description == first.description,
            try await models[0].database.transaction({ [next] in try next.write($0) })
        else {
            throw AppError("another command has changed the partitions meanwhile; run this one again")
        }
        partitions.adopt(written: next)
    }

    private func newLocations(_ texts: [String], beside kept: Set<Int>, report: (String) -> Void) async throws
        -> [DataLocation]
    {
        let wanted: [DataLocation] = try texts.map { try DataLocation($0, from: "--add") }
        var known: [String: Int] = [:]
        for member in catalog.members.reversed() where kept.contains(member.number) && !wanted.isEmpty {
            guard let found = try? await layout.resolve(member.location(first: first), from: "--add") else { continue }
            known[found.identity] = member.number
        }
        var seen: Set<String> = []
        var locations: [DataLocation] = []
        for location in wanted {
            let found = try await layout.resolve(location, from: "--add")
            if let number = known[found.identity] {
                report("\(location) already has partition \(number).")
            } else if seen.insert(found.identity).inserted {
                locations.append(found.location)
            }
        }
        return locations
    }

    /// Returns the numbers of the partitions after which databases at a location are named.
    private static func numbers(at location: DataLocation, of layout: DataLayout) async throws -> Set<Int> {
        let names: [String]
        if case .directory(let url) = location {
            names = try DiskFolder(path: url.path).names()
        } else {
            let server = try await StoredDatabase(layout.controlSchema, of: layout, at: location)
            defer { server.close() }
            names = try await server.database.read { try $0.strings("SELECT nspname FROM pg_namespace") }
        }
        return Set(names.compactMap { $0.firstMatch(of: /[-_]p(\d+)(?:\.db)?$/).flatMap { Int($0.1) } })
    }

    private func checkIsNotForeign(_ location: DataLocation) async throws {
        if case .directory(let url) = location { try DataDirectory(layout, at: url, setting: "--add") }
        for number in try await Self.numbers(at: location, of: layout).union([1]) {
            let schema: DatabaseSchema = layout.partitionedSchemas[0].inPartition(number)
            guard let stored = try await StoredDatabase.existing(schema, of: layout, at: location) else { continue }
            defer { stored.close() }
            // Without a row, it is either unpartitioned data or a partition whose creation was interrupted.
            let isForeign: Bool = try await stored.fenceRow().map { $0.identity != catalog.identity } ?? (number == 1)
            if isForeign, try await stored.isInUse() { throw stored.occupiedError(advice: "choose another location") }
        }
    }

    private func create(_ member: PartitionCatalog.Member, like models: [StoredDatabase], report: (String) -> Void)
        async throws
    {
        for (schema, model) in zip(layout.schemas(ofPartition: member.number), models) {
            let stored = try await StoredDatabase(
                schema, of: layout, at: member.location(first: first), for: .maintenance, creates: true)
            defer { stored.close() }
            // After a restore of an older catalog, a partition with this number may already have had an owner.
            guard try await stored.fenceRow()?.epoch ?? 0 == 0, try await stored.isInUse() else {
                throw stored.occupiedError(advice: "delete it, or choose another location")
            }
            var begun: [SQLMigration] = []
            for list in [[.fences]] + schema.optionalMigrations where try await model.hasBegun(list) { begun += list }
            try await stored.enroll(in: catalog, adding: begun)
            try await copyObjects(of: model, to: stored).forEach(report)
        }
    }

    /// Gives a new database the indexes, triggers and views that were added by hand, and returns a line for each that it lacks.
    private func copyObjects(of model: StoredDatabase, to stored: StoredDatabase) async throws -> [String] {
        let own: Set<String> = Set(try await stored.database.read { try stored.tables($0) }.map { $0.lowercased() })
        let objects: SchemaObjectCopy = try await model.database.read { connection in
            var objects = try SchemaObjectCopy(of: model, connection)
            objects.removeObjects(of: Set(try model.tables(connection).filter { !own.contains($0.lowercased()) }))
            return objects
        }
        return try await stored.database.transaction { try objects.apply(to: stored, $0) }.notes
    }
}
