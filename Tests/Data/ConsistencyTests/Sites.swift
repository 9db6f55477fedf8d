import ApusCRDT
import ApusConsistency
import ApusPrimitives
import ApusRPC
import ApusResilience
import ApusSQL
import Logging
import TestSupport

/// A database that a test can exchange for a copy of itself, under a store that runs.
final class ExchangeableDatabase: SQLDatabase {
    private static let tables = ["values", "heads", "writers", "cursors"].map { "apus_crdt_\($0)" }

    private let database: SQLiteDatabase
    let transactions = Locked(0)

    init() async throws {
        database = try SQLiteDatabase.inMemory()
        try await database.migrate(CRDTStore<GCounter>.migrations)
    }

    func read<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T {
        try await database.read(body)
    }

    func transaction<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T {
        transactions.withLock { $0 += 1 }
        return try await database.transaction(body)
    }

    func copy() async throws -> [[SQLRow]] {
        try await read { connection in try Self.tables.map { try connection.query("SELECT * FROM \(raw: $0)") } }
    }

    func restore(_ copy: [[SQLRow]]) async throws {
        try await transaction { connection in
            for (table, rows) in zip(Self.tables, copy) {
                try connection.execute("DELETE FROM \(raw: table)")
                for row in rows { try connection.insert([row.values], into: table, columns: row.columns) }
            }
        }
    }
}

/// Sites with a database each, whose links a test can break, and whose clocks it can move.
final class Sites<Value: CRDT>: Sendable {
    struct State {
        var stores: [Int: CRDTStore<Value>] = [:]
        var isolated: Set<Int> = []
        /// The size of each response.
        var bytes: [Int] = []
        /// After so many further calls, all fail.
        var callsLeft = Int.max
        var damages = false
    }

    let time = ManualTime()
    let databases: [ExchangeableDatabase]
    let state = Locked(State())
    private let settings: CRDTStoreSettings

    init(_ count: Int, _ change: (inout CRDTStoreSettings) -> Void = { _ in }) async throws {
        var (databases, settings) = ([ExchangeableDatabase](), CRDTStoreSettings())
        for _ in 0..<count { databases.append(try await ExchangeableDatabase()) }
        change(&settings)
        (self.databases, self.settings) = (databases, settings)
        for index in 0..<count { restart(index) }
    }

    subscript(index: Int) -> CRDTStore<Value> { state.withLock { $0.stores[index]! } }

    /// The clock of each site is an hour behind that of the one before.
    func restart(_ index: Int) {
        let store = CRDTStore<Value>(
            "test", database: databases[index], peers: databases.indices.filter { $0 != index }.map { link(index, $0) },
            settings: settings, time: time.source,
            milliseconds: { [time] in 1_800_000_000_000 + time.now.nanoseconds / 1_000_000 - Int64(index) * 3_600_000 },
            logger: .silent)
        state.withLock { $0.stores[index] = store }
    }

    func isolate(_ indices: Int...) { state.withLock { $0.isolated = Set(indices) } }

    func fetch(_ index: Int, from other: Int) async throws { try await self[index].catchUp(with: link(index, other)) }

    /// Runs enough rounds for every change, and its acknowledgement, to reach all sites.
    func settle() async throws {
        for _ in 0..<2 {
            for index in databases.indices {
                for other in databases.indices where other != index { try await fetch(index, from: other) }
            }
        }
    }

    private func link(_ index: Int, _ other: Int) -> CRDTPeer {
        CRDTPeer("place \(other)") { [state] _, request in
            let store = state.withLock { state in
                state.callsLeft -= 1
                return state.callsLeft >= 0 && state.isolated.isDisjoint(with: [index, other])
                    ? state.stores[other] : nil
            }
            guard var answer = try await store?.changes(after: request) else { throw Problem.badGateway("Cut off.") }
            state.withLock { state in
                state.bytes.append(answer.count)
                if state.damages { answer[answer.count / 2] ^= 1 }
            }
            return answer
        }
    }
}

extension Logger {
    static let silent = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
}

/// Nil when it succeeds.
func errorCode(of call: () async throws -> some Any) async throws -> ConsistencyError.Code? {
    do {
        _ = try await call()
        return nil
    } catch let error as ConsistencyError {
        return error.code
    }
}
