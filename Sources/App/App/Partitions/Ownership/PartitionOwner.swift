import ApusChannels
import ApusCoordination
import ApusPrimitives
import ApusRuntime
import CoreMetrics
import ServiceLifecycle

/// Runs this process's share of the partitions. They keep running while the control plane or the catalog is unavailable.
final class PartitionOwner: Service {
    private static let interval: Duration = .milliseconds(300)
    private static let callTimeout: Duration = .seconds(2)
    private static let drainTimeout: Duration = .seconds(15)
    private static let maxReasonLength: Int = 1_000

    private let set: PartitionSet
    private let leases: OwnerLeases
    private let lastResharding: ReshardingRecord
    /// Nil in an exploration, which has one control plane, and in which each heartbeat would be a site for faults.
    private let heartbeat: OwnerHeartbeat?
    private let logger: Logger
    private let build: @Sendable (Partition) async throws -> [any Service]
    private let isOutdated: @Sendable () -> Bool
    private let state: Locked<OwnerState>
    private let time: TimeSource = .continuous

    init(
        of set: PartitionSet, store: any CoordinationStore, process: String, logger: Logger,
        isOutdated: @escaping @Sendable () -> Bool, build: @escaping @Sendable (Partition) async throws -> [any Service]
    ) {
        self.set = set
        self.logger = logger
        self.build = build
        self.isOutdated = isOutdated
        leases = OwnerLeases(store: store, application: set.layout.application, process: process)
        lastResharding = ReshardingRecord(store: store, set: set)
        heartbeat =
            Simulation.world == nil ? OwnerHeartbeat(of: set, leases: leases, process: process, logger: logger) : nil
        state = Locked(OwnerState(process: process))
    }

    /// - Throws: `AppError` if a process that this one cannot see runs the partitions.
    func run() async throws {
        do {
            try await cancelWhenGracefulShutdown { try await self.heartbeat?.join() }
        } catch is CancellationError {
            return
        }
        try await withThrowingTaskGroup(of: Void.self) { tasks in
            defer { tasks.cancelAll() }
            tasks.addTask { await self.ownPartitions() }
            tasks.addTask { await self.exportState() }
            if let heartbeat { tasks.addTask { try await heartbeat.run() } }
            try await tasks.next()
        }
        if !Task.isCancelled { await heartbeat?.leave() }
    }

    /// Returns the number of slots of each partition that nobody serves, as far as this process knows.
    func unservedSlots() -> [Int: Int] {
        let catalog: PartitionCatalog = set.catalog
        return state.withLock { $0.unservedSlots(in: catalog, at: time.now()) }
    }

    private func ownPartitions() async {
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
                        let tenure = OwnerState.Tenure(address: address(of: number))
                        change { $0.running[number] = tenure }
                        tasks.addTask { await self.own(number, until: tenure.stop) }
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

    private func exportState() async {
        var exported: [Int: Int] = [:]
        func export(_ counts: [Int: Int]) {
            for number in Set(counts.keys).union(exported.keys).sorted() where counts[number] != exported[number] {
                Gauge(label: "apus_partition_unserved_slots", dimensions: [("partition", String(number))])
                    .record(counts[number] ?? 0)
            }
            exported = counts
        }
        while !Task.isCancelled {
            change { _ in }
            export(unservedSlots())
            try? await time.sleep(for: OwnerRoster.interval)
        }
        export([:])
    }

    private func change(_ body: (inout OwnerState) -> Void) {
        state.withLock { state in
            body(&state)
            let holdings: [Int: OwnerReport.Holding] = state.holdings(at: time.now())
            heartbeat?.update { $0.partitions = holdings }
        }
    }

    private func address(of number: Int) -> String? { set.catalog.members.first { $0.number == number }?.address }

    private func step() async throws -> [Int] {
        if try await !leases.renew() { state.withLock { $0.plan.lostLease(at: time.now()) } }
        var view = try await leases.read()
        let known = state.withLock { $0 }
        // The keys of this process may be missing because the control plane was wiped.
        if !view.candidates.contains(known.plan.process) { try await heartbeat?.identify() }
        let isDraining = Task.isShuttingDownGracefully
        let isOutdated: Bool = self.isOutdated()
        let isCandidate =
            !isDraining && !isOutdated && known.lastFailure.map { time.now() - $0 > OwnerState.failurePenalty } ?? true
        if view.candidates.contains(known.plan.process) != isCandidate {
            try await leases.setCandidate(isCandidate)
            view = try await leases.read()
        }
        let members: [PartitionCatalog.Member] = set.catalog.members
        for member in members {
            guard let tenure = known.running[member.number], tenure.address != member.address else { continue }
            // Its next owner opens the new location. Requests cannot drain if the old one is gone.
            tenure.stop.send(tenure.problem == nil)
        }
        // The newer version gets all partitions as soon as it can take them.
        if isOutdated, !view.candidates.isEmpty {
            for member in members { known.running[member.number]?.stop.send(true) }
        }
        let actions = state.withLock { state in
            state.leases = view.owners
            return state.plan.actions(
                for: view, partitions: members.map(\.number), running: Set(known.running.keys), at: time.now())
        }
        var claimed: [Int] = []
        for action in actions {
            switch action {
            case .claim(let number):
                guard !isOutdated || known.running[number] != nil else { continue }
                if !isDraining, try await leases.claim(number), known.running[number] == nil { claimed.append(number) }
            case .release(let number):
                if let tenure = known.running[number] {
                    tenure.stop.send(true)
                } else {
                    try await leases.release(number)
                }
            case .abandon(let number): known.running[number]?.stop.send(false)
            }
        }
        return claimed
    }

    private func own(_ number: Int, until stop: Signal<Bool>) async {
        var logger = logger
        logger[metadataKey: "partition"] = "\(number)"
        do {
            let partition = try await Partition.takeOver(number, of: set, logger: logger) {
                try await heartbeat?.confirm()
                try await lastResharding.recall()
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
            state.withLock { state in
                state.lastFailure = time.now()
                state.failures[number] = (Self.reason(error), time.now())
            }
            if !Task.isCancelled {
                logger.error("cannot run the partition", metadata: ["error": "\(ErrorText.describe(error))"])
            }
        }
        try? await Deadline.within(Self.callTimeout) { try await self.leases.release(number) }
        change { $0.running[number] = nil }
    }

    /// Returns one line of bounded length, for the report.
    private static func reason(_ error: any Error) -> String {
        let text: String = (error as? SQLError)?.message ?? ErrorText.describe(error)
        return text.prefix(maxReasonLength).split(whereSeparator: \.isNewline).joined(separator: " ")
    }

    private func serve(_ partition: Partition, until stop: Signal<Bool>, logger: Logger) async throws {
        var checks: [any Service] = [
            PeriodicWork(name: "checking the epoch", pause: { .seconds(1) }, logger: logger) {
                var failure: String?
                defer { self.change { $0.running[partition.number]?.failure = failure } }
                do {
                    try await partition.verify()
                } catch {
                    if !Task.isCancelled { failure = Self.reason(error) }
                    throw error
                }
            },
            set.record.maintenance(of: Array(partition.databases.values), logger: logger),
        ]
        if !partition.control.isFile {
            checks.append(
                PeriodicWork(name: "counting the standbys", pause: { Standbys.interval }, logger: logger) {
                    try await partition.standbys.record()
                })
        }
        // These closures hold the components, which hold the partition.
        defer { partition.state.withLock { ($0.removalChecks, $0.arrivalHooks) = ([], []) } }
        let all: [any Service] = checks + (try await build(partition))
        let services = ServiceGroup(configuration: .init(services: all.named, logger: logger))
        change { state in
            state.running[partition.number]?.partition = partition
            state.failures[partition.number] = nil
        }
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
