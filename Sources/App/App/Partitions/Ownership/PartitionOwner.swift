import ApusChannels
import ApusCoordination
import ApusPrimitives
import ServiceLifecycle

/// Runs this process's share of the partitions. They keep running while the control plane or the catalog is unavailable.
final class PartitionOwner: Service {
    private struct State {
        var plan: OwnerPlan
        /// For each partition that runs here, the signal that stops it: gracefully with true.
        var running: [Int: Signal<Bool>] = [:]
        var lastFailure: MonotonicTime?
    }

    private static let interval: Duration = .milliseconds(300)
    private static let callTimeout: Duration = .seconds(2)
    /// For this time after a partition has failed here, the process takes only those that no other takes.
    private static let failurePenalty: Duration = .seconds(10)
    private static let drainTimeout: Duration = .seconds(15)

    private let set: PartitionSet
    private let leases: OwnerLeases
    private let logger: Logger
    private let build: @Sendable (Partition) async throws -> [any Service]
    private let state: Locked<State>
    private let time: TimeSource = .continuous

    init(
        of set: PartitionSet, store: any CoordinationStore, process: String, logger: Logger,
        build: @escaping @Sendable (Partition) async throws -> [any Service]
    ) {
        self.set = set
        self.logger = logger
        self.build = build
        leases = OwnerLeases(store: store, application: set.layout.application, process: process)
        state = Locked(State(plan: OwnerPlan(process: process)))
    }

    func run() async {
        await withDiscardingTaskGroup { tasks in
            tasks.addTask { [set, logger] in
                try? await PeriodicWork(
                    name: "reading the catalog of the partitions", pause: { .seconds(1) }, logger: logger
                ) {
                    try await set.refresh()
                }.run()
            }
            var outage = Outage("renew the leases of the partitions", logger: logger)
            // The lease is kept while the partitions drain, which the graceful shutdown makes them do.
            while !Task.isCancelled, !Task.isShuttingDownGracefully || state.withLock({ !$0.running.isEmpty }) {
                do {
                    for number in try await Deadline.within(Self.callTimeout, { try await self.step() }) {
                        let stop = Signal<Bool>()
                        state.withLock { $0.running[number] = stop }
                        tasks.addTask { await self.own(number, until: stop) }
                    }
                    outage.end()
                } catch {
                    if !Task.isCancelled { outage.note(error) }
                }
                try? await time.sleep(for: Self.interval)
            }
        }
        try? await Deadline.within(Self.callTimeout) { try await self.leases.revoke() }
    }

    /// Returns the partitions to start.
    private func step() async throws -> [Int] {
        if try await !leases.renew() { state.withLock { $0.plan.lostLease(at: time.now()) } }
        var view = try await leases.read()
        let known = state.withLock { $0 }
        let isDraining = Task.isShuttingDownGracefully
        let isCandidate = !isDraining && known.lastFailure.map { time.now() - $0 > Self.failurePenalty } ?? true
        if view.candidates.contains(known.plan.process) != isCandidate {
            try await leases.setCandidate(isCandidate)
            view = try await leases.read()
        }
        let partitions = set.catalog.members.map(\.number)
        let actions = state.withLock {
            $0.plan.actions(for: view, partitions: partitions, running: Set(known.running.keys), at: time.now())
        }
        var claimed: [Int] = []
        for action in actions {
            switch action {
            case .claim(let number):
                if !isDraining, try await leases.claim(number), known.running[number] == nil { claimed.append(number) }
            case .release(let number):
                if let stop = known.running[number] { stop.send(true) } else { try await leases.release(number) }
            case .abandon(let number): known.running[number]?.send(false)
            }
        }
        return claimed
    }

    private func own(_ number: Int, until stop: Signal<Bool>) async {
        var logger = logger
        logger[metadataKey: "partition"] = "\(number)"
        do {
            let partition = try await Partition.takeOver(number, of: set, logger: logger) {
                try await leases.confirm(number)
            }
            let databases = Array(partition.databases.values)
            defer { for database in databases { database.close() } }
            try await set.record.advance(databases)
            logger.notice("this process owns the partition", metadata: ["epoch": "\(partition.epoch)"])
            try await serve(partition, until: stop, logger: logger)
            try? await Deadline.within(Self.callTimeout) { try await self.set.record.advance(databases) }
            logger.notice("this process has stopped the partition")
        } catch {
            state.withLock { $0.lastFailure = time.now() }
            if !Task.isCancelled { logger.error("cannot run the partition", metadata: ["error": "\(error)"]) }
        }
        try? await Deadline.within(Self.callTimeout) { try await self.leases.release(number) }
        state.withLock { $0.running[number] = nil }
    }

    private func serve(_ partition: Partition, until stop: Signal<Bool>, logger: Logger) async throws {
        let checks: [any Service] = [
            PeriodicWork(name: "checking the epoch", pause: { .seconds(1) }, logger: logger) {
                try await partition.verify()
            },
            set.record.maintenance(of: Array(partition.databases.values), logger: logger),
        ]
        let services = ServiceGroup(services: checks + (try await build(partition)), logger: logger)
        // The checks hold the components, which hold the partition.
        defer { partition.state.withLock { $0.removalChecks = [] } }
        try await withThrowingTaskGroup(of: Void.self) { tasks in
            defer { tasks.cancelAll() }
            tasks.addTask { try await services.run() }
            tasks.addTask { try await partition.fence.lost.value }
            tasks.addTask {
                guard try await stop.value else { return }
                await services.triggerGracefulShutdown()
                try await self.time.sleep(for: Self.drainTimeout)
            }
            try await tasks.next()
        }
    }
}
