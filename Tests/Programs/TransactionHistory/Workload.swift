import ApusPrimitives
import ApusSQL

/// Generates the transactions of one process, and starts them in waves, so that they form groups.
struct Workload: Sendable {
    private enum Route {
        case transaction, shared, statement
    }

    private static let processes: Int = 2
    private static let hotCells: Int = 3
    /// Only slow calls write these, so that no conflict of two writes hides a stale read of theirs.
    private static let quietCells: Range<Int> = Script.cellCount - 4..<Script.cellCount
    private static let maxWaveSize: Int = 20
    private static let wavesBetweenSlowCalls: Int = 5
    private static let tables = SQLMigration(
        "tables",
        statements: [
            "CREATE TABLE cells (id BIGINT PRIMARY KEY, writers TEXT NOT NULL, version BIGINT NOT NULL)",
            "INSERT INTO cells SELECT id, '', 0 FROM generate_series(0, \(Script.cellCount - 1)) id",
            "CREATE TABLE claims (id BIGINT PRIMARY KEY, writers TEXT NOT NULL)",
            // It has no key, so that a transaction that commits twice has two rows.
            "CREATE TABLE receipts (id BIGINT NOT NULL, steps TEXT NOT NULL)",
            "CREATE TABLE processes (id BIGINT NOT NULL)",
        ])

    private let database: any SQLDatabase
    private let shared: SQLSharedTransaction<Int, Bool>
    private let seed: UInt64
    private let process: Int

    init(on database: any SQLDatabase, seed: UInt64, process: Int) {
        self.database = database
        self.seed = seed
        self.process = process
        let records: SQLSharedTransaction<Int, Bool>.Records = { ids, _, run in try run(Array(ids.indices)) }
        shared = SQLSharedTransaction<Int, Bool>(on: database, key: { "\($0)" }, records: records)
    }

    func run(waves: Int) async throws -> [Report] {
        try await database.migrate([Self.tables])
        try await database.execute("INSERT INTO processes VALUES (\(process))")
        while try await database.query("SELECT id FROM processes, pg_sleep(0.01)").count < Self.processes {}
        var random = SeededRandom(seed: seed &* UInt64(Self.processes) &+ UInt64(process))
        var calls: [Task<Report, Never>] = []
        var versions: [Int] = await currentVersions()
        for wave in 0..<waves {
            func nextScript() -> Script {
                let id: Int = calls.count * Self.processes + process
                return Self.script(id: id, wave: wave, versions: versions, using: &random)
            }
            // Later waves do not wait for a slow call, so that they change what it has read.
            if wave % Self.wavesBetweenSlowCalls == process {
                let script: Script = Self.slowing(nextScript(), using: &random)
                calls.append(start(script, by: Int.random(in: 0..<4, using: &random) == 0 ? .shared : .transaction))
            }
            let first: Int = calls.count
            for _ in 0..<Int.random(in: 1...Self.maxWaveSize, using: &random) {
                let routes: [Route] = [.statement, .shared, .shared, .shared] + repeatElement(.transaction, count: 8)
                let route: Route = routes.randomElement(using: &random) ?? .transaction
                calls.append(start(nextScript(), by: route))
            }
            // During this round trip the calls begin, so the cancellation can reach one at any stage.
            versions = await currentVersions()
            if Int.random(in: 0..<3, using: &random) == 0 { calls[first...].randomElement(using: &random)?.cancel() }
            for call in calls[first...] { _ = await call.value }
        }
        var reports: [Report] = []
        for call in calls { reports.append(await call.value) }
        return reports
    }

    /// Returns the version of each cell, so that the conditions of writes are about to change.
    private func currentVersions() async -> [Int] {
        let rows: [SQLRow]? = try? await database.query("SELECT version FROM cells ORDER BY id")
        return (0..<Script.cellCount).map { (try? rows?[$0].decode(at: 0, as: Int.self)) ?? 0 }
    }

    private func start(_ script: Script, by route: Route) -> Task<Report, Never> {
        Task.immediate {
            do {
                return Report(id: script.id, outcome: .committed(try await call(script, by: route)))
            } catch {
                return Report(id: script.id, outcome: Self.outcome(of: error))
            }
        }
    }

    private func call(_ script: Script, by route: Route) async throws -> [Step]? {
        switch route {
        case .transaction:
            return try await database.transaction { try script.run(on: $0) }
        case .shared:
            _ = try await shared(script.id) { _ = try script.run(on: $0) }
            return nil
        case .statement:
            let key: Int = script.id % Self.hotCells
            let steps: [Step] = script.id % 4 < 2 ? [] : [Step(key: key, hasWritten: true)]
            let receipt: SQLQuery = "INSERT INTO receipts VALUES (\(script.id), \(try steps.json))"
            try await database.execute(
                steps.isEmpty ? receipt : "WITH cell AS (\(script.appending(to: key))) \(receipt)")
            return steps
        }
    }

    private static func outcome(of error: any Error) -> Report.Outcome {
        switch error {
        case let rejection as Script.Rejection: .rejected(rejection.steps, takenKey: rejection.takenKey)
        case let error as SQLError where error.code == .outcomeUnknown: .unknown
        case let error as SQLError where error.retry == .soon: .failed
        case is CancellationError: .failed
        default: .unexpected("\(error)")
        }
    }

    private static func script(id: Int, wave: Int, versions: [Int], using random: inout SeededRandom) -> Script {
        func number(below limit: Int) -> Int { Int.random(in: 0..<limit, using: &random) }
        func cell() -> Int { number(below: number(below: 3) == 0 ? hotCells : quietCells.lowerBound) }
        func quietCell() -> Int { quietCells.lowerBound + number(below: quietCells.count) }
        func claim() -> Int { Script.cellCount + wave * 2 + number(below: 4) }
        func read() -> Script.Operation {
            .read([claim(), quietCell(), quietCell(), cell(), cell()][number(below: 5)])
        }
        func write(_ key: Int) -> Script.Operation {
            switch number(below: 12) {
            case 0: .appendAndRead(key)
            case 1: .appendLater(key)
            case 2, 3: .appendBelow(key, version: versions[key] + 1 + number(below: 2))
            case 4: .appendFrom(key, version: versions[key] + 1 + number(below: 2))
            case 5: .insert(claim())
            case 6: .insertUnlessTaken(claim())
            default: .append(key)
            }
        }
        var script = Script(id: id)
        let key: Int = cell()
        switch number(below: 6) {
        case 0:
            // Two of these are a write skew if each reads the cell that the other writes.
            script.operations = [.read(key), .read(key ^ 1), .append(key)]
        case 1: script.operations = [.read(key), write(cell()), .overwrite(key)]
        case 2: script.operations = [write(key), number(below: 2) == 0 ? .read(key) : write(key), write(cell())]
        case 3: script.operations = (0...number(below: 5)).map { _ in number(below: 2) == 0 ? read() : write(cell()) }
        default:
            script.operations = (0..<number(below: 3)).map { _ in read() }
            script.operations += (0...number(below: 2)).map { _ in write(cell()) }
        }
        script.isRejected = number(below: 8) == 0
        return script
    }

    /// Returns a script that is slow between a read and a write. Some stay slow until they exclude all others.
    private static func slowing(_ quick: Script, using random: inout SeededRandom) -> Script {
        var script: Script = quick
        if Int.random(in: 0..<3, using: &random) > 0 { script.operations = [] }
        let read = Int.random(in: Bool.random(using: &random) ? 0..<hotCells : quietCells, using: &random)
        let written = Int.random(in: quietCells, using: &random)
        let place = Int.random(in: 0...script.operations.count, using: &random)
        script.operations.insert(Int.random(in: 0..<3, using: &random) == 0 ? .slowCode : .slowStatement, at: place)
        script.operations = [.read(read)] + script.operations + [.append(written)]
        script.slowRuns = [2, 2, 2, 3, 5].randomElement(using: &random) ?? 0
        return script
    }
}
