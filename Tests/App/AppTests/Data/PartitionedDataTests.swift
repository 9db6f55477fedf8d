import ApusPostgres
import ApusPrimitives
import ApusSQL
import Foundation
import TestSupport
import TestTiers
import Testing

@testable import ApusApp

struct PartitionedDataTests {
    private let files: FileManager = .default

    @Test func `a lost, older or foreign file of a partition ends the start`() async throws {
        let data = try await DataFixture.partitioned()
        let other = try await DataFixture.partitioned()
        try await data.addPartition()
        try await other.addPartition()
        for name in ["notes-p2.db", "partitions-p2.db", "partitions.db"] {
            let file = data.settings.directory.appending(path: name)
            let older = try Data(contentsOf: file)
            try await data.advanceRecord()
            let current = try Data(contentsOf: file)
            try files.removeItem(at: file)
            await data.expectError("\(name) is missing") { try await $0.run() }
            try older.write(to: file)
            await data.expectError("older copy") { try await $0.run() }
            try Data(contentsOf: other.settings.directory.appending(path: name)).write(to: file)
            await data.expectError(name) { try await $0.run() }
            try current.write(to: file)
            try await data.run()
        }
    }

    @Test func `a component's database can be given up, and the slots only with their partition`() async throws {
        let data = try await DataFixture.partitioned()
        try await data.addPartition()
        try await data.advanceRecord()
        func giveUp(_ name: String) throws {
            try files.removeItem(at: data.settings.directory.appending(path: name))
            try Data().write(to: data.settings.directory.appending(path: "\(name).afresh"))
        }
        try giveUp("notes-p2.db")
        try await data.run()
        #expect(!files.fileExists(atPath: data.directory.file("data/notes-p2.db.afresh")))
        #expect(try await data.noteCounts() == [0, 0])
        try giveUp("partitions-p2.db")
        await data.expectError("without any of this data") { try await $0.run() }
        try await data.changeCatalog { $0.members.removeLast() }
        try await data.run()
        #expect(try await !data.backup().contains("notes-p2"))
    }

    @Test(.tags(.system), arguments: [false, true]) func `replicas of partitioned data cause one warning`(
        isPartitioned: Bool
    )
        async throws
    {
        var data = try await DataFixture(DataFixture.notes, onServer: true)
        data.settings.isPartitioned = isPartitioned
        data.settings.replicas = [try #require(data.settings.database)]
        let lines = Locked<[String]>([])
        let logger = Logger(label: "test") { _ in LogRecorder(lines) }
        try await AppData(data.layout, settings: data.settings, opening: data.schemas.map(\.name), logger: logger)
            .close()
        withExtendedLifetime(data) {}
        let warnings = lines.withLock { $0 }.filter { $0.contains("read replicas are ignored") }
        #expect(warnings.count == (isPartitioned ? 1 : 0))
    }

    @Test(.tags(.engines), arguments: Tier.cases([false], system: [true]))
    func `concurrent starts partition the data once`(onServer: Bool) async throws {
        var data = try await DataFixture(DataFixture.notes, onServer: onServer)
        try await data.run()
        data.settings.isPartitioned = true
        try await withThrowingDiscardingTaskGroup { [data] tasks in
            for _ in 1...3 { tasks.addTask { try await data.run() } }
        }
        #expect(try await data.layout.withStoredDatabases(data.settings) { $1.partitions } == [1])
        data.schemas[0].partitioning = nil
        await data.expectError("newer version") { try await $0.run() }
    }

    @Test(.tags(.prove)) func `neither a start nor a copy needs the server of another partition`() async throws {
        let server = try await PostgresServer.shared
        let url = try await server.newDatabase()
        let data = try await DataFixture.partitioned()
        try await data.addPartition(at: DataLocation(url, from: ""))
        try await data.backup()
        try await server.sql("DROP SCHEMA my_app_notes_p2, my_app_partitions_p2 CASCADE", at: url)
        try await data.run()
        await data.expectError("partition 2") { try await $0.backup(to: "second") }

        let beside = try await DataFixture(data.schemas, onServer: true)
        try await beside.restore(from: data)
        #expect(try await beside.noteCounts() == [0, 1])

        var apart = try await DataFixture(data.schemas, onServer: false)
        let backup = data.directory.file("backup")
        let second = try DataLocation(apart.directory.file("second"), from: "")
        await apart.expectError("no partition 3") {
            try await $0.layout.restore($0.settings, from: backup, partitions: [3: second]) { _ in }
        }
        try await apart.layout.restore(apart.settings, from: backup, partitions: [2: second]) { _ in }
        try await apart.run()
        #expect(files.fileExists(atPath: apart.directory.file("second/notes-p2.db")))
        #expect(try await apart.noteCounts() == [0, 1])

        apart.settings.directory = URL(filePath: backup)
        try await apart.run()
        #expect(try await apart.noteCounts() == [0, 1])
    }

    @Test(.tags(.system)) func `a move takes the partitions beside the first, unless slots are moving`() async throws {
        let data = try await DataFixture.partitioned()
        try await data.addPartition()
        try await data.addPartition(at: .directory(data.directory.url))
        let target = try await DataFixture(data.schemas, onServer: true)
        try await data.changeCatalog { $0.goal[0] = 2 }
        await data.expectError("resharding") {
            try await $0.layout.move(from: $0.settings.location, to: target.settings.location) { _ in }
        }
        try await data.changeCatalog { $0.goal[0] = 1 }
        try await data.layout.move(from: data.settings.location, to: target.settings.location) { _ in }
        let engines = try await data.layout.withStoredDatabases(data.settings) { all, _ in all.map(\.isOnServer) }
        #expect(engines == [true, true, true, false])
        #expect(try await target.noteCounts() == [0, 1, 1])
    }

    @Test(.tags(.prove)) func `a backup of partitions on two servers has the events, within the smallest budget`()
        async throws
    {
        var data = try await DataFixture(DataFixture.notes, onServer: true)
        data.settings.isPartitioned = true
        data.settings.prefersPostgresEngines = true
        try await data.run()
        for _ in 1...2 { try await data.addPartition() }
        try await data.addPartition(at: DataFixture([], onServer: true).settings.location)
        let group = ConsumerGroup("notes", topic: "written")
        try await EngineMove(data.layout, at: data.settings.location, like: data.settings).withEngines(creates: true) {
            try await $0.accept([Message("waiting")], for: group)
        }
        var layout = data.layout
        data.settings.maxConnections = PostgresConnections.minLimit
        layout.postgres.connections = data.settings.connections
        try await layout.backup(data.settings, to: data.directory.file("backup")) { _ in }

        let copy = try await DataFixture(data.schemas, onServer: false)
        try await copy.restore(from: data)
        #expect(try await copy.noteCounts() == [0, 1, 1, 1])
        let log = try EmbeddedBroker(directory: copy.directory.file("data/messages/notes-1"))
        #expect(try await log.peek(group, limit: 2).map(\.message.text) == ["waiting"])
        await log.close()
    }

    @Test func `a reader begins again if a partition is added before its snapshot`() async throws {
        let data = try await DataFixture.partitioned()
        var counts: [Int] = []
        try await DatabaseSet.reading(data.layout, startingAt: data.settings.location) { databases in
            if counts.isEmpty { try await data.addPartition() }
            counts.append(databases.all.count)
            try await databases.readSnapshots(whileLocked: nil) { _, _ in }
        }
        #expect(counts == [3, 5])
    }

    @Test(arguments: [["2"], ["x=./a"], ["2="], ["2=./a", "2=./b"], ["postgres://u:secret@h/d?a=b"]])
    func `an invalid placement is rejected`(values: [String]) {
        var options = RestoreOptions()
        options.partition = values
        let error = #expect(throws: AppError.self) { try options.locations() }
        #expect(error?.description.contains("secret") == false)
    }
}

extension DataFixture {
    static var notes: [DatabaseSchema] {
        var schema = DatabaseSchema("notes", creating: ["CREATE TABLE notes (note TEXT PRIMARY KEY)"])
        schema.partitioning = .init(tables: [PartitionedTables("notes", id: "note", key: .column("note"))])
        return [schema, DatabaseSchema("users")]
    }

    fileprivate static func partitioned() async throws -> DataFixture {
        var data = try await DataFixture(notes, onServer: false)
        data.settings.isPartitioned = true
        try await data.run()
        return data
    }

    /// Adds a partition with one note and no slots.
    func addPartition(at location: DataLocation? = nil) async throws {
        try await changeCatalog { catalog in
            for schema in layout.schemas(ofPartition: catalog.nextNumber) {
                let stored = try await StoredDatabase(
                    schema, of: layout, at: location ?? settings.location, for: .maintenance, creates: true)
                defer { stored.close() }
                try await stored.enroll(in: catalog)
                if !stored.isControl { try await stored.database.execute("INSERT INTO notes VALUES ('a')") }
            }
            catalog.members.append(.init(number: catalog.nextNumber, address: location?.secretText))
            catalog.nextNumber += 1
        }
    }

    fileprivate func changeCatalog(_ change: (inout PartitionCatalog) async throws -> Void) async throws {
        let control = try await StoredDatabase(layout.controlSchema, of: layout, at: settings.location)
        defer { control.close() }
        let found = try await control.database.read { try PartitionCatalog.read($0) }
        var catalog = try #require(found)
        try await change(&catalog)
        _ = try await control.database.transaction { [catalog] in try catalog.write($0) }
    }

    /// Records all databases, as their owners do.
    fileprivate func advanceRecord() async throws {
        try await DatabaseSet.reading(layout, startingAt: settings.location) { databases in
            try await DataRecord(layout, in: settings.directory).advance(
                databases.all.map { ComponentDatabase($0, logger: Logger(label: "test")) })
        }
    }

    fileprivate func noteCounts() async throws -> [Int] {
        try await layout.withSnapshots(at: settings.location) { snapshots, _ in
            var counts: [Int] = []
            for (stored, snapshot) in snapshots where stored.schema.name == "notes" {
                counts.append(try await snapshot.query("SELECT note FROM notes").count)
            }
            return counts
        }
    }
}
