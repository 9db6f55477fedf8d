import ApusPostgres
import TestSupport
import Testing

@testable import ApusApp

/// Two partitions' databases of one component, between which a test takes each step of a copy itself.
final class CopyBench {
    static let slots = Set(128..<256)

    let source: StoredDatabase
    let target: StoredDatabase
    private let fixtures: [DataFixture]
    private var copy: ComponentCopy?

    init(_ schema: DatabaseSchema, onServer: Bool, to other: (schema: DatabaseSchema, onServer: Bool)? = nil)
        async throws
    {
        fixtures = [
            try await Self.fixture(schema, onServer: onServer),
            try await Self.fixture(other?.schema ?? schema, onServer: other?.onServer ?? onServer),
        ]
        source = try await Self.open(fixtures[0], as: 1)
        target = try await Self.open(fixtures[1], as: 2)
    }

    deinit {
        source.close()
        target.close()
    }

    /// Returns data that belongs to a user without any special rights.
    static func fixture(_ schema: DatabaseSchema, onServer: Bool) async throws -> DataFixture {
        var fixture = try await DataFixture([schema], onServer: false)
        guard onServer else { return fixture }
        let server = try await PostgresServer.shared
        let name = "u\(UInt64.random(in: 0 ... .max))"
        try await server.sql("CREATE USER \(name) PASSWORD 'secret'; CREATE DATABASE \(name) OWNER \(name)")
        fixture.settings.database = try PostgresAddress(server.url(name, as: "\(name):secret"))
        return fixture
    }

    static func open(_ fixture: DataFixture, as number: Int) async throws -> StoredDatabase {
        let stored = try await StoredDatabase(
            fixture.schemas[0].inPartition(number), of: fixture.layout, at: fixture.settings.location, for: .serving,
            creates: true)
        try await stored.enroll(in: PartitionCatalog(components: []))
        return stored
    }

    /// Forgets all that is in memory, as a new owner does.
    func crash() { copy = nil }

    /// Returns whether the copy has caught up. As in a move, it starts over from the stored state after a change of a schema.
    @discardableResult
    func advance() async throws -> Bool {
        do {
            return try await current().advance(Self.slots).lag != nil
        } catch let error as SQLError where error.code == .unavailable {
            crash()
            return false
        }
    }

    func catchUp() async throws {
        for _ in 0..<1_000 where try await advance() { return }
        Issue.record("the copy does not catch up")
    }

    func complete() async throws { try await current().complete(Self.slots, arriving: Self.slots) }

    /// The source is described as it is for a target, which is not affected by its own changes of triggers.
    func rows(of stored: StoredDatabase, isSource: Bool = false) async throws -> PartitionRows {
        PartitionRows(
            components: [
                try await stored.database.read { try .init(stored, database: stored.database, isSource: isSource, $0) }
            ])
    }

    private func current() async throws -> ComponentCopy {
        if let copy { return copy }
        let own = try await rows(of: source)
        try await own.validate()
        try await ChangeCapture.install(in: own.components[0])
        let all = try await rows(of: source, isSource: true)
        let made = try await ComponentCopy(all.components[0], of: all, number: 1, to: rows(of: target).components[0])
        copy = made
        return made
    }
}
