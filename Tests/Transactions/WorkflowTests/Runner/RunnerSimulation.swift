import ApusPrimitives
import ApusSQL
import TestSupport

@testable import ApusTransactions

/// Runs jobs on three real workers and one database, in steps that a seed chooses, and checks the table after each.
///
/// Processes crash, freeze past their leases, lose their connections and miss the responses to commits. Meanwhile jobs
/// are replaced, kept and cancelled through any of them. One job crashes every process that attempts it.
final class RunnerSimulation {
    struct Violation: Error, CustomStringConvertible {
        let description: String
    }

    /// What the application has asked of one key.
    struct Job {
        let kind: String
        var payload = SimulatedProcess.Payload()
        var dueAt: Int64 = 0
        var isCancelled = false
        var isCompleted = false
        /// The attempts of this version that have begun since one was last saved.
        var unsaved = 0

        var isOpen: Bool { payload.version > 0 && !isCancelled && !isCompleted }
    }

    struct Running {
        let attempt: SimulatedProcess.Attempt
        let node: Int
        /// Whether its process has been frozen or disconnected, so that it may lose its claim.
        var isExposed = false
        var wasFrozen = false
        var mustStop = false

        var id: String { attempt.context.workflowID }
    }

    struct Node {
        var process: SimulatedProcess
        var isFrozen = false
        var isConnected = true
        var hasStarted = false
    }

    static let poison = "poison"

    let bench: WorkflowBench
    let kinds: [String: RunLimits]
    var nodes: [Node] = []
    var jobs: [String: Job] = [poison: Job(kind: "free")]
    var running: [Running] = []
    var rows: [String: Row] = [:]
    /// The situations that have occurred, so that a test can tell that the search reaches them.
    var seen: Set<String> = []
    private(set) var transcript: [String] = []
    private let time = ManualTime()
    private let capacity: Int
    private var random: SeededRandom

    init(seed: UInt64, on bench: WorkflowBench) throws {
        var random = SeededRandom(seed: seed)
        var limited = RunLimits()
        limited.maxConcurrent = Int.random(in: 1...2, using: &random)
        var shared = RunLimits()
        shared.maxConcurrentPerTenant = 1
        self.bench = bench
        kinds = ["free": RunLimits(), "limited": limited, "shared": shared]
        capacity = Int.random(in: 1...4, using: &random)
        self.random = random
        for (kind, count) in [("free", 2), ("limited", 3), ("shared", 4)] {
            for number in 1...count { jobs["\(kind)-\(number)"] = Job(kind: kind) }
        }
        nodes = try (0..<3).map { Node(process: try process(named: "node-\($0)")) }
    }

    /// - Throws: `Violation`.
    func run(steps: Int) async throws {
        var failure: (any Error)?
        do {
            try await enqueue(Self.poison, through: 0, keeps: false)
            for _ in 0..<steps { try await step() }
            try await settle()
        } catch {
            failure = error
        }
        for node in nodes.indices { await stop(node) }
        if let failure { throw failure }
    }

    private func step() async throws {
        let node = draw(nodes.count)
        let id = jobs.keys.sorted().filter { $0 != Self.poison }[draw(jobs.count - 1)]
        let choice = draw(100)
        if choice < 14 {
            for _ in 0..<(choice < 3 ? 12 : 1) { try await tick() }
        } else if nodes[node].isFrozen || !nodes[node].isConnected, choice < 40 {
            change(node, isFrozen: false, isConnected: true)
        } else if !nodes[node].isFrozen {
            switch choice {
            case ..<34: try await enqueue(id, through: node, keeps: choice < 19)
            case ..<39: try await cancel(running.first { $0.node != node }?.id ?? id, through: node)
            case ..<70: try await withFault(at: node) { try await claim(at: node, surveys: choice < 62) }
            case ..<93: try await withFault(at: node) { try await finishOne(at: node, fails: choice < 75) }
            case ..<95: try await crash(node)
            default: change(node, isFrozen: choice < 97, isConnected: choice < 97)
            }
        }
    }

    /// Ends the faults, and works until nothing is left.
    private func settle() async throws {
        for node in nodes.indices { change(node, isFrozen: false, isConnected: true) }
        for _ in 0..<150 where !isSettled {
            for node in nodes.indices {
                while running.contains(where: { $0.node == node }) { try await finishOne(at: node, fails: false) }
                try await claim(at: node, surveys: true)
            }
            for _ in 0..<2 { try await tick() }
        }
        try checkEnd()
    }

    // MARK: The application

    private func enqueue(_ id: String, through node: Int, keeps: Bool) async throws {
        guard let job = jobs[id] else { return }
        let worker = nodes[node].process.worker
        let payload = SimulatedProcess.Payload(tenant: "tenant-\(draw(2))", version: job.payload.version + 1)
        let delay: Duration = .seconds(draw(4) == 0 ? 2 : 0)
        note("\(keeps ? "keep" : "replace") \(id) through \(node): \(payload), in \(delay)")
        let isStored = try await bench.database.transaction { connection in
            if keeps, try worker.hasUnfinishedJob(id, in: connection) { return false }
            try worker.replace(id, with: job.kind, input: payload, delay: delay, in: connection)
            return true
        }
        try require(isStored == !(keeps && job.isOpen), "keep gave the wrong result for \(id)")
        if isStored { jobs[id] = Job(kind: job.kind, payload: payload, dueAt: worker.moment(after: delay)) }
        seen.insert(isStored ? "replaced" : "kept")
        try await checkClaims()
    }

    private func cancel(_ id: String, through node: Int) async throws {
        note("cancel \(id) through \(node)")
        let worker = nodes[node].process.worker
        let isCancelled = try await bench.database.transaction { try worker.cancel(id, reason: "test", in: $0) }
        try require(isCancelled == jobs[id]?.isOpen, "cancel gave the wrong result for \(id)")
        guard isCancelled else { return }
        jobs[id]?.isCancelled = true
        for index in running.indices where running[index].id == id { running[index].mustStop = true }
        try await checkClaims()
    }

    // MARK: The workers

    private func claim(at node: Int, surveys: Bool) async throws {
        let process = nodes[node].process
        let isUndisturbed = nodes[node].isConnected && process.database.fault.withLock { $0 } == nil
        let attempts = await process.claim(surveys: surveys || !nodes[node].hasStarted)
        nodes[node].hasStarted = process.worker.queue.state.withLock { $0.hasSurveyed }
        note("claim at \(node): \(attempts.map(\.context.workflowID))")
        let begun = attempts.map { Running(attempt: $0, node: node) }
        running += begun
        try require(!process.database.isLooping, "the claims of node \(node) are a busy loop")
        try await checkClaims()
        if surveys, isUndisturbed { try checkLeaks(at: node) }
        for run in begun { try checkStart(of: run, at: process.worker.clock.now()) }
        if begun.contains(where: { $0.id == Self.poison }) { try await crash(node) }
    }

    private func finishOne(at node: Int, fails: Bool) async throws {
        let own = running.indices.filter { running[$0].node == node }
        guard !own.isEmpty else { return }
        let run = running.remove(at: own[draw(own.count)])
        let database = nodes[node].process.database
        // The retries of a job are never used up, so only lost claims can park it.
        let fails = fails && run.attempt.context.attempt < SimulatedProcess.maxLostClaims - 1
        let isUndisturbed = nodes[node].isConnected && database.fault.withLock { $0 } != .isRolledBack
        let before = rows[run.id]
        note("\(fails ? "fail" : "finish") \(run.id) at \(node)")
        database.resetCount()
        await run.attempt.finish(throwing: fails ? Unavailable() : nil)
        try await checkClaims()
        try checkOutcome(of: run, fails: fails, isUndisturbed: isUndisturbed, before: before)
    }

    /// Advances the time by a second, and lets each process that is awake keep its lease.
    private func tick() async throws {
        time.advance(by: .seconds(1))
        note("second \(time.now.nanoseconds / 1_000_000_000)")
        for (number, node) in nodes.enumerated() where !node.isFrozen && node.process.isRenewalDue {
            node.process.database.resetCount()
            await node.process.renew()
            try require(!node.process.isRenewalDue, "the renewals of node \(number) are a busy loop")
            try checkStops(at: number)
        }
    }

    // MARK: Faults

    private func withFault(at node: Int, _ body: () async throws -> Void) async throws {
        let database = nodes[node].process.database
        let fault = draw(4) == 0 ? FaultyDatabase.Fault.allCases.randomElement(using: &random) : nil
        if let fault { note("the next transaction of \(node): \(fault)") }
        database.fault.withLock { $0 = fault }
        defer { database.fault.withLock { $0 = nil } }
        try await body()
    }

    private func change(_ node: Int, isFrozen: Bool, isConnected: Bool) {
        note("node \(node) is \(isFrozen ? "frozen" : isConnected ? "healthy" : "disconnected")")
        nodes[node].isFrozen = isFrozen
        nodes[node].isConnected = isConnected
        nodes[node].process.database.isUnreachable.withLock { $0 = !isConnected }
        guard isFrozen || !isConnected else { return }
        for index in running.indices where running[index].node == node {
            running[index].isExposed = true
            if isFrozen { running[index].wasFrozen = true }
        }
    }

    /// Replaces a process. One with the same name takes the claims over immediately, and otherwise they have to expire.
    private func crash(_ node: Int) async throws {
        await stop(node)
        let owner = draw(2) == 0 ? nodes[node].process.worker.queue.runner.owner : "node-\(node)-\(transcript.count)"
        note("node \(node) crashes, and returns as \(owner)")
        nodes[node] = Node(process: try process(named: owner))
    }

    private func stop(_ node: Int) async {
        nodes[node].process.database.isUnreachable.withLock { $0 = true }
        for run in running where run.node == node { await run.attempt.finish() }
        running.removeAll { $0.node == node }
    }

    private func process(named owner: String) throws -> SimulatedProcess {
        try SimulatedProcess(owner, on: bench.database, time: time, capacity: capacity, kinds: kinds)
    }

    private func draw(_ count: Int) -> Int { Int.random(in: 0..<count, using: &random) }

    private func note(_ event: String) { transcript.append(event) }
}
