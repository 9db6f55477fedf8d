import ApusChannels
import ApusPrimitives
import ApusSQL
import Logging
import TestSupport

@testable import ApusTransactions

/// Two real coordinators, a log and three servers, with every call, fault and clock decided by a seed. After the faults one
/// coordinator is left, and must end everything.
final class TwoPhaseSimulation {
    struct Broken: Error, CustomStringConvertible {
        let description: String
    }

    private struct Process {
        let coordinator: TwoPhaseCoordinator
        let time: ManualTime
        let task: Task<Void, Never>
    }

    private struct Transfer {
        let servers: [Int]
        /// Nil if its caller crashed, or got `outcomeUnknown`.
        var isCommitted: Bool?
    }

    private static let strangers = ["by-hand", "apus:other:1:1:0"]
    private static let transfersOfClient = 3
    private static let maxCalmSteps = 2_000

    private(set) var trace: [String] = []
    private var random: SeededRandom
    private let bug: PlantedBug?
    private let network = SimulatedNetwork()
    private let servers: [SimulatedServer]
    private let log: SQLiteDatabase
    private let transfers = Locked<[Transfer]>([])
    private var processes: [Process] = []
    /// The number of faults per 100 steps.
    private var faults: Int
    /// The unavailable servers; nil stands for the log.
    private var unavailable: [Int?] = []
    /// The label prefixes of the calls whose requests or responses this seed tends to delay.
    private let slow: [String]
    /// The steps for which a call, by its ID, is still held up.
    private var stalls: [Int: Int] = [:]
    /// The IDs of calls with a duplicate in flight. `unavailable` would falsely promise that they have no effect.
    private var duplicated: Set<Int> = []
    private var everDecided: Set<String> = []

    /// - Parameter faults: per 100 steps; with nil the seed decides.
    init(seed: UInt64, faults: Int? = nil, bug: PlantedBug? = nil) throws {
        (random, self.bug, log) = (SeededRandom(seed: seed), bug, try SQLiteDatabase.inMemory())
        self.faults = faults ?? [3, 8, 20][Int(seed % 3)]
        slow = [[], ["decide"], ["search", "commit"], ["prepare", "write"], ["read", "forget"]][Int(seed % 5)]
        servers = (0..<3).map { [network] in SimulatedServer($0, on: network, bug: bug) }
        for server in servers {
            server.disk.withLock { $0.prepared = Self.strangers.map { .init(name: $0, transfer: -1, account: -1) } }
        }
    }

    /// - Parameter steps: after this many, the first coordinator crashes permanently, and the second one restarts.
    /// - Throws: `Broken`.
    func run(steps: Int) async throws {
        defer { log.close() }
        try await log.migrate(TwoPhaseCoordinator.migrations)
        try await log.execute("UPDATE apus_two_phase_log SET id = \(bug == .sharesNamesWithOthers ? "other" : "ours")")
        processes = [try start(0), try start(1)]
        var failure: (any Error)?
        do {
            for _ in 0..<steps { try await step() }
            for number in 0...1 { await crash(number) }
            (faults, unavailable) = (0, [2])
            while network.calls.withLock({ !$0.isEmpty }) { try await step() }
            processes[1] = try start(1, clients: 0)
            try await converge()
            try await checkLog()
        } catch {
            failure = error
        }
        for number in 0...1 { await crash(number) }
        if let failure { throw failure }
        try checkConsistency()
    }

    private func start(_ number: Int, clients: Int = 2) throws -> Process {
        let time = ManualTime()
        let coordinator = try TwoPhaseCoordinator(
            databases: Dictionary(uniqueKeysWithValues: servers.enumerated().map { ("\($0)", $1) }),
            log: SimulatedLog(log, on: network, bug: bug), owner: "owner \(number)", time: time.source, logger: .silent)
        let (seeds, transfers) = ((0..<clients).map { _ in random.split() }, transfers)
        coordinator.state.withLock { [network] in $0.executor = network }
        let life: @Sendable () async -> Void = {
            await withDiscardingTaskGroup { group in
                for seed in seeds {
                    group.addTask { await TwoPhaseSimulation.client(of: coordinator, seed, transfers) }
                }
                repeat { await coordinator.recover() } while (try? await time.source.sleep(for: .seconds(1))) != nil
            }
        }
        let task = SimulatedNetwork.$process.withValue(number) {
            Task(executorPreference: network) { @Sendable in await life() }
        }
        return Process(coordinator: coordinator, time: time, task: task)
    }

    private static func client(of coordinator: TwoPhaseCoordinator, _ seed: SeededRandom, _ all: Locked<[Transfer]>)
        async
    {
        var random = seed
        for _ in 0..<transfersOfClient where !Task.isCancelled {
            let servers = Array([0, 1, 2].shuffled(using: &random).prefix(.random(in: 2...3, using: &random)))
            let (account, isConcurrent) = (Int.random(in: 0..<8, using: &random), Bool.random(using: &random))
            let id = all.withLock {
                $0.append(Transfer(servers: servers))
                return $0.count - 1
            }
            var isCommitted: Bool?
            do {
                try await coordinator.transaction { transaction in
                    try await withThrowingTaskGroup { group in
                        for server in servers {
                            group.addTask {
                                try await transaction.prepare(on: "\(server)") { try $0.execute("\(id) \(account)") }
                            }
                            if !isConcurrent { _ = try await group.next() }
                        }
                        try await group.waitForAll()
                    }
                }
                isCommitted = true
            } catch {
                if (error as? SQLError)?.code != .outcomeUnknown { isCommitted = false }
            }
            all.withLock { [isCommitted] in $0[id].isCommitted = isCommitted }
        }
    }

    private func crash(_ number: Int) async {
        await network.crash(number, processes[number].task)
        trace.append("crash \(number)")
    }

    private func step() async throws {
        await network.runTasks()
        stalls = faults > 0 ? stalls.compactMapValues { $0 > 1 ? $0 - 1 : nil } : [:]
        let calls = network.calls.withLock { $0 }.filter { stalls[$0.id] == nil }
        // Calls without a waiting caller tend to stay in flight, so that they arrive late.
        let awaited = calls.filter { $0.caller != nil }
        let pool = faults > 0 && Int.random(in: 0..<10, using: &random) > 0 ? awaited : calls
        guard let call = pool.randomElement(using: &random) else {
            for process in processes { process.time.advance(by: .seconds(1)) }
            return
        }
        if faults > 0, slow.contains(where: call.label.hasPrefix), Int.random(in: 0..<3, using: &random) == 0 {
            stalls[call.id] = .random(in: 10...120, using: &random)
            return
        }
        guard Int.random(in: 0..<100, using: &random) < faults else {
            await deliver(call)
            if call.response == nil, ["decide", "forget"].contains(call.label) { try await checkLog() }
            return
        }
        let (fault, number) = (Int.random(in: 0..<10, using: &random), Int.random(in: 0...1, using: &random))
        trace.append("fault \(fault) \(number) \(call.label)")
        switch fault {
        case 0: remove(call, answering: .failure(SimulatedNetwork.unknown))
        case 1, 2: network.abandon(call.id)
        case 3:
            guard call.isRepeatable else { break }
            network.post(call.label, to: call.target, call.effect)
            duplicated.insert(call.id)
        case 4, 5, 6:
            processes[number].time.advance(by: .seconds([1, 1, 6, 16, 86_400].randomElement(using: &random) ?? 1))
        case 7: unavailable = unavailable.isEmpty ? [call.target] : []
        case 8: unavailable = []
        default:
            await crash(number)
            processes[number] = try start(number)
        }
    }

    /// Delivers the call, or its response.
    private func deliver(_ call: SimulatedNetwork.Call) async {
        trace.append("\(call.response == nil ? "to" : "from") \(call.target ?? -1): \(call.label)")
        if let answer = call.response { return remove(call, answering: answer) }
        guard !unavailable.contains(call.target) else {
            let error = duplicated.contains(call.id) ? SimulatedNetwork.unknown : SQLError(.unavailable, "away")
            return remove(call, answering: .failure(error))
        }
        let answer: Result<any Sendable, any Error>
        do { answer = .success(try await call.effect()) } catch { answer = .failure(error) }
        network.calls.withLock { calls in
            for place in calls.indices where calls[place].id == call.id { calls[place].response = answer }
        }
    }

    private func remove(_ call: SimulatedNetwork.Call, answering answer: Result<any Sendable, any Error>) {
        network.calls.withLock { $0.removeAll { $0.id == call.id } }
        call.caller?.resume(with: answer)
    }

    private func prepared(in server: Int) -> [String] {
        servers[server].disk.withLock { $0.prepared.map(\.name).filter { !Self.strangers.contains($0) } }
    }

    private func converge() async throws {
        try await calmly("the first recovery ends") { self.network.calls.withLock { $0.isEmpty } }
        let status = processes[1].coordinator.status
        for server in 0...1 where !Set(prepared(in: server)).isSubset(of: status[server].waiting.map(\.name)) {
            throw Broken(description: "a branch waits in \(server) without being shown")
        }
        guard status[2].failure != nil || bug != nil else { throw Broken(description: "that 2 is away is not shown") }
        try await calmly("the others are recovered while one is away") {
            (0...1).allSatisfy { self.prepared(in: $0).isEmpty }
        }
        unavailable = []
        try await calmly("all are recovered, and all decisions forgotten") {
            guard self.prepared(in: 2).isEmpty, self.network.calls.withLock({ $0.isEmpty }) else { return false }
            return try await self.log.query("SELECT branch FROM apus_two_phase_decisions").isEmpty
        }
    }

    private func calmly(_ goal: String, until isReached: () async throws -> Bool) async throws {
        for _ in 0..<Self.maxCalmSteps {
            await network.runTasks()
            if try await isReached() { return }
            try await step()
        }
        throw Broken(description: "never: \(goal)")
    }

    /// Checks for states in which one more fault would break atomicity.
    private func checkLog() async throws {
        let rows = try await log.query("SELECT branch FROM apus_two_phase_decisions")
        let decided = try rows.map { try $0.decode(at: 0, as: String.self) }
        everDecided.formUnion(decided)
        for server in servers.indices {
            if let name = servers[server].disk.withLock({ $0.rolledBack }).first(where: everDecided.contains) {
                throw Broken(description: "\(name) is both decided and rolled back")
            }
            if let name = prepared(in: server).first(where: { everDecided.contains($0) && !decided.contains($0) }) {
                throw Broken(description: "the decision for \(name) is forgotten while it is prepared")
            }
        }
    }

    private func checkConsistency() throws {
        let disks = servers.map { $0.disk.withLock { $0 } }
        guard disks.allSatisfy({ $0.prepared.map(\.name) == Self.strangers }) else {
            throw Broken(description: "a prepared transaction of somebody else was ended")
        }
        for (id, transfer) in transfers.withLock({ $0 }).enumerated() {
            let counts = transfer.servers.map { disks[$0].committed.count { $0 == id } }
            let allowed = transfer.isCommitted.map { $0 ? [1] : [0] } ?? [0, 1]
            guard Set(counts).count == 1, allowed.contains(counts[0]) else {
                throw Broken(description: "transfer \(id) is booked \(counts) times; its caller expects \(allowed)")
            }
        }
    }

    var committed: Int { transfers.withLock { $0.count { $0.isCommitted == true } } }
}
