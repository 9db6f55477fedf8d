import ApusPrimitives
import ApusSQL

/// A violation of the protocol that is injected between the coordinator and its databases.
enum PlantedBug: CaseIterable {
    case decidesInAnyRun, commitsBeforeTheDecisionIsWritten, takesALostResponseForARejection, forgetsDecisionsEarly
    case rollsBackWithoutEvicting, neverTakesOver, recoversWithoutTheDecisions, sharesNamesWithOthers
    case takesAFailedSearchForAnEmptyOne

    var rewriting: (text: String, replacement: String)? {
        switch self {
        case .decidesInAnyRun: ("WHERE run = ? ON CONFLICT", "WHERE ? > 0 ON CONFLICT")
        case .forgetsDecisionsEarly:
            ("DELETE FROM apus_two_phase_decisions WHERE", "DELETE FROM apus_two_phase_decisions WHERE 1 OR")
        case .rollsBackWithoutEvicting: ("WHERE run IS NOT NULL", "WHERE 0")
        case .neverTakesOver: ("SET run = NULL", "SET run = run")
        case .recoversWithoutTheDecisions:
            (
                "SELECT branch FROM apus_two_phase_decisions WHERE",
                "SELECT branch FROM apus_two_phase_decisions WHERE 0 AND"
            )
        default: nil
        }
    }
}

/// The real log in SQLite, behind the simulated network.
final class SimulatedLog: SQLDatabase {
    private struct Connection: SQLConnection {
        let real: any SQLConnection
        let bug: PlantedBug?

        func query(_ query: SQLQuery) throws -> [SQLRow] { try real.query(rewritten(query)) }
        func execute(_ query: SQLQuery) throws -> Int { try real.execute(rewritten(query)) }

        private func rewritten(_ query: SQLQuery) -> SQLQuery {
            guard let (text, replacement) = bug?.rewriting else { return query }
            return SQLQuery(unchecked: query.sql.replacing(text, with: replacement), bindings: query.bindings)
        }
    }

    private let real: SQLiteDatabase
    private let network: SimulatedNetwork
    private let bug: PlantedBug?

    init(_ real: SQLiteDatabase, on network: SimulatedNetwork, bug: PlantedBug?) {
        (self.real, self.network, self.bug) = (real, network, bug)
    }

    func read<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T {
        try await network.call("read", to: nil, effect(of: body))
    }

    func transaction<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T {
        try await network.call("write", to: nil, effect(of: body))
    }

    func execute(_ query: SQLQuery) async throws -> Int {
        let (isDecision, effect) = (query.sql.hasPrefix("INSERT"), effect { try $0.execute(query) })
        if isDecision, bug == .commitsBeforeTheDecisionIsWritten {
            network.post("decide", to: nil, effect)
            return 1
        }
        do {
            return try await network.call(isDecision ? "decide" : "forget", to: nil, effect)
        } catch  where bug == .takesALostResponseForARejection {
            throw SQLError(.unavailable, "no answer")
        }
    }

    private func effect<T: Sendable>(
        of body: @escaping @Sendable (any SQLConnection) throws -> T
    ) -> @Sendable () async throws -> T {
        { [real, bug] in try await real.transaction { try body(Connection(real: $0, bug: bug)) } }
    }
}

/// A server whose transactions each book one transfer and lock one account: a statement binds these two numbers.
final class SimulatedServer: PreparingDatabase {
    struct Work {
        let name: String
        let transfer: Int
        let account: Int
    }

    struct Disk {
        var prepared: [Work] = []
        var committed: [Int] = []
        var rolledBack: [String] = []
    }

    private final class Connection: SQLConnection {
        var numbers: [Int] = []

        func query(_ query: SQLQuery) throws -> [SQLRow] { [] }

        func execute(_ query: SQLQuery) throws -> Int {
            numbers = query.bindings.compactMap(Int.decode)
            return 1
        }
    }

    let disk = Locked(Disk())
    private let number: Int
    private let network: SimulatedNetwork
    private let bug: PlantedBug?

    init(_ number: Int, on network: SimulatedNetwork, bug: PlantedBug?) {
        (self.number, self.network, self.bug) = (number, network, bug)
    }

    func preparingIdentity() async throws -> String { "server \(number)" }

    func prepare<T: Sendable>(
        as name: String, _ body: @escaping @Sendable (any SQLConnection) throws -> T
    ) async throws -> T {
        try await network.call("prepare \(name)", to: number, isRepeatable: false) { [disk] in
            let connection = Connection()
            let value = try body(connection)
            let work = Work(name: name, transfer: connection.numbers[0], account: connection.numbers[1])
            try disk.withLock { disk in
                if disk.prepared.contains(where: { $0.account == work.account }) { throw SQLError(.busy, "locked") }
                disk.prepared.append(work)
            }
            return value
        }
    }

    func commitPrepared(_ name: String) async throws -> Bool { try await end(name, commits: true) }

    func rollBackPrepared(_ name: String) async throws -> Bool { try await end(name, commits: false) }

    func preparedTransactions(prefix: String) async throws -> [String] {
        do {
            return try await network.call("search", to: number) { [disk] in
                disk.withLock { $0.prepared.map(\.name).filter { $0.hasPrefix(prefix) } }
            }
        } catch  where bug == .takesAFailedSearchForAnEmptyOne {
            return []
        }
    }

    func read<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T {
        throw SQLError(.misuse, "a coordinator only prepares")
    }

    func transaction<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T {
        try await read(body)
    }

    private func end(_ name: String, commits: Bool) async throws -> Bool {
        try await network.call("\(commits ? "commit" : "roll back") \(name)", to: number) { [disk] in
            disk.withLock { disk in
                guard let place = disk.prepared.firstIndex(where: { $0.name == name }) else { return false }
                let work = disk.prepared.remove(at: place)
                if commits { disk.committed.append(work.transfer) } else { disk.rolledBack.append(name) }
                return true
            }
        }
    }
}
