import ApusPlacement
import ApusPrimitives

/// One owner's part in carrying out one version of the catalog. Every step can be repeated.
struct Resharding: Sendable {
    private static let pollInterval: Duration = .milliseconds(50)
    /// An error is reported, and retried less often, once it has lasted this long.
    private static let reportDelay: Duration = .seconds(1)
    private static let slowRetryInterval: Duration = .milliseconds(250)
    private static let callTimeout: Duration = .seconds(5)

    private let catalog: PartitionCatalog
    private let partition: Partition
    private let source: MoveSource
    private let record: ReshardingRecord
    private let client: ServiceClient
    private let logger: Logger
    private let report: Locked<MoveReport>

    init(
        _ catalog: PartitionCatalog, at partition: Partition, source: MoveSource, record: ReshardingRecord,
        client: ServiceClient, logger: Logger
    ) {
        self.catalog = catalog
        self.partition = partition
        self.source = source
        self.record = record
        self.client = client
        self.logger = logger
        report = Locked(MoveReport(version: catalog.version))
    }

    /// Returns when the catalog has changed and all work on this version has ended, or if this version needs no work.
    func run() async throws {
        // The first partition can then get this version back for as long as any state depends on it.
        try await partition.control.transaction { try catalog.replace(in: PartitionSnapshot.catalogTable, $0) }
        try await partition.checkSlots(in: catalog)
        guard catalog.isResharding || !strays.isEmpty else { return }
        if catalog.isHalted {
            let command: String = "\(partition.set.layout.application) reshard --cancel"
            report.withLock { $0.problems["continue"] = "the resharding is halted until `\(command)` completes" }
        }
        try await source.begin(catalog)
        try await withThrowingTaskGroup(of: Void.self) { tasks in
            defer { tasks.cancelAll() }
            tasks.addTask { try await work() }
            for target in catalog.targets(of: partition.number) { tasks.addTask { try await compare(with: target) } }
            tasks.addTask {
                while catalog.isResharding {
                    let current: MoveReport = report.withLock { $0 }
                    try? await partition.control.transaction { try current.write($0) }
                    try await Task.sleep(for: MoveReport.interval)
                }
            }
            try await wait { partition.set.catalog != catalog }
        }
    }

    private var strays: StraySlots { StraySlots(of: partition.number, partition.slots, in: catalog) }

    private func work() async throws {
        try await partition.store(.owned, of: strays.kept, generation: catalog.version)
        try await retrying("delete outdated rows") { try await partition.drop(strays.gone) }
        // Requests wait for the slots that have left their source, so these do not wait for the deletion.
        async let discarded: Void = retrying("delete the copies of a cancelled move") {
            let copied: Set<Int> = strays.copied
            try await partition.discardCopies(of: copied)
            try await partition.store(nil, of: copied)
        }
        let taken: Set<Int> = catalog.movingSlots(to: partition.number)
        let sources: Set<Int> = Set(taken.map { catalog.origin[$0] })
        // Once a slot has a state, this has been done, and requests may be waiting for a switch.
        if !taken.isEmpty, taken.isDisjoint(with: partition.slots.keys) { try await prepareArrival(from: sources) }
        try await Array(sources).mapConcurrently { try await pull(from: $0) }
        try await discarded
        guard !catalog.isHalted else { return }
        let given: Set<Int> = catalog.movingSlots(from: partition.number)
        try await wait { SlotTransfer.haveGone(given, partition.slots) }
        try await retrying("clean up") { try await cleanUp(given) }
        if !catalog.goal.contains(partition.number) { try await retrying("remove the partition", checkRemoval) }
        await source.finish()
        guard partition.number == 1, catalog.isResharding else { return }
        for number in catalog.participants where number != 1 {
            try await wait {
                try await retrying("ask partition \(number) for its progress") {
                    try await send(MoveRequest(version: catalog.version), to: number).isFinished
                }
            }
        }
        try await retrying("end the resharding", end)
    }

    /// Makes sure that no failover forgets the resharding, and that the copy overwrites no row.
    private func prepareArrival(from sources: Set<Int>) async throws {
        // After a cancellation, no further slot leaves its source.
        if catalog.cancellation == nil {
            let standbys = Standbys(control: partition.set.control, application: partition.set.layout.application)
            var position: Standbys.Position?
            try await retrying("begin until the standbys of partition 1 have the catalog") {
                // A standby that was promoted meanwhile gets the catalog back first.
                try await partition.set.refresh()
                try await standbys.checkHaveReached(&position)
            }
            try await retrying("store the resharding in the control plane") {
                try await Deadline.within(Self.callTimeout) { try await record.write(catalog) }
            }
        }
        try await retrying("watch for misplaced rows") { try await ChangeCapture.enableWriteChecks(in: partition) }
        for source in sources.sorted() {
            let slots: Set<Int> = catalog.movingSlots(from: source, to: partition.number)
            try await retrying("set misplaced rows aside") {
                try await partition.keepMisplacedRows(of: slots, from: source)
            }
        }
    }

    /// A target that has finished sends no request, and may have been unreachable at this owner's takeover.
    private func compare(with number: Int) async throws {
        // A target can also finish later, on a response from before a failover. It then never confirms `left` slots.
        repeat {
            try await retrying("read the slots of partition \(number)") {
                try await partition.checkSlots(in: catalog, others: [number: partition.set.snapshot(of: number)])
            }
            try await Task.sleep(for: Self.slowRetryInterval)
        } while partition.slots.values.contains(SlotState(phase: .left, peer: number))
    }

    private func pull(from number: Int) async throws {
        let transfer = SlotTransfer(from: number, to: partition.number, in: catalog)
        var target = MoveTarget(partition, transfer) {
            try await send($0, to: number)
        }
        defer { target.close() }
        while !target.isFinished {
            try await retrying("take slots from partition \(number)") { try await target.step() }
            report.withLock { [count = target.scanned] in $0.scanned += count }
        }
    }

    private func cleanUp(_ given: Set<Int>) async throws {
        // Until the rows are deleted, the log keeps other keys' handlers from adding to them.
        try await partition.drop(given.intersection(partition.slots.keys))
        // A target, and the source of a cancelled move, have a log even if no slot has gone.
        try await ChangeCapture.set(isOn: false, in: partition)
        try await partition.purge("apus_partition_changes", by: "sequence")
        try await partition.purge("apus_partition_copies", by: "id")
        try await partition.purge("apus_partition_cursors", by: "source")
    }

    private func checkRemoval() async throws {
        for isDone in partition.state.withLock({ $0.removalChecks }) {
            guard try await isDone() else {
                throw AppError("a component still has something to hand over, such as stock")
            }
        }
        guard try await partition.outboxPositions().allSatisfy({ $0 == nil }) else {
            throw AppError("it has not yet published the events in its outbox")
        }
        for line in try await PartitionRows(partition.stored, of: partition).leftovers() { logger.warning("\(line)") }
    }

    private func end() async throws {
        var next: PartitionCatalog = catalog
        next.endResharding()
        if try await partition.control.transaction({ [next] in try next.write($0) }) {
            let outcome: String = catalog.cancellation == nil ? "complete" : "cancelled"
            logger.notice("the resharding is \(outcome)", metadata: ["partitions": "\(next.members.map(\.number))"])
        }
        try await partition.set.refresh()
    }

    private func send(_ request: MoveRequest, to number: Int) async throws -> MoveRequest.Response {
        let response: MoveRequest.Response = try await Deadline.within(Self.callTimeout) {
            try await client.call(PartitionMover.method, request, of: catalog.components[0], at: .partition(number))
        }
        if let failure = response.failure { throw AppError(failure) }
        return response
    }

    private func wait(until condition: () async throws -> Bool) async throws {
        while try await !condition() { try await Task.sleep(for: Self.pollInterval) }
    }

    /// Repeats `body` until it succeeds or the task is cancelled.
    ///
    /// - Parameter work: completes "cannot …".
    private func retrying<Value>(_ work: String, _ body: () async throws -> Value) async throws -> Value {
        let start = ContinuousClock.now
        var outage = Outage(work, logger: logger)
        defer { report.withLock { $0.problems[work] = nil } }
        while true {
            do {
                try Task.checkCancellation()
                try partition.checkLocation()
                let value: Value = try await body()
                outage.end()
                return value
            } catch {
                try Task.checkCancellation()
                let isLasting: Bool = ContinuousClock.now - start >= Self.reportDelay
                if isLasting {
                    outage.note(error)
                    report.withLock { $0.problems[work] = (error as? SQLError)?.message ?? ErrorText.describe(error) }
                }
                try await Task.sleep(for: isLasting ? Self.slowRetryInterval : Self.pollInterval)
            }
        }
    }
}
