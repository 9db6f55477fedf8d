import ApusChannels
import ApusCoordination
import ApusKV
import ApusPrimitives
import Foundation

/// Responds to the requests of a resharding, one at a time.
actor MoveSource {
    private let partition: Partition
    private let registry: any CoordinationStore
    private let lock: ApusChannels.Semaphore = .init(permits: 1)
    /// The resharding that this owner is carrying out.
    private var catalog: PartitionCatalog?
    private var isFinished: Bool = false
    /// For each slot, the positions in the outboxes at a moment after its switch.
    private var outboxes: [Int: [ClosedRange<Int64>?]] = [:]

    init(_ partition: Partition, registry: any CoordinationStore) {
        self.partition = partition
        self.registry = registry
    }

    /// Accepts the requests of this version only. The owner must have ended its work on earlier ones.
    func begin(_ catalog: PartitionCatalog) async throws {
        try await lock.withPermit {
            self.catalog = catalog
            isFinished = false
            outboxes = [:]
        }
    }

    /// Records that the partition is at rest.
    func finish() { isFinished = true }

    func respond(to request: MoveRequest) async -> MoveRequest.Response {
        do {
            if request.version > partition.set.catalog.version { try await partition.set.refresh() }
            return try await lock.withPermit {
                guard let catalog, catalog.version == request.version else {
                    throw AppError("its owner has another version of the catalog")
                }
                guard let target = request.target else { return MoveRequest.Response(isFinished: isFinished) }
                return try await handle(request, SlotTransfer(from: partition.number, to: target, in: catalog))
            }
        } catch {
            return MoveRequest.Response(failure: ErrorText.describe(error))
        }
    }

    private func handle(_ request: MoveRequest, _ transfer: SlotTransfer) async throws -> MoveRequest.Response {
        try partition.checkLocation()
        if transfer.isSourceBehind(partition.slots, on: request) { throw partition.restartForRepair() }
        if transfer.isSourceUnsettled(partition.slots) { throw AppError("it has stopped slots") }
        try await offerAgain(transfer.askedAgain(partition.slots, on: request), transfer)
        let leaving: Set<Int> = transfer.becomingLeaving(partition.slots)
        if !leaving.isEmpty { try await checkObstacles() }
        if !leaving.isEmpty || transfer.needsLog(partition.slots, on: request) {
            // A target asks for a release only while it finds the log that it needs.
            if !leaving.isEmpty || request.release.isEmpty { try await ChangeCapture.set(isOn: true, in: partition) }
        }
        try await partition.store(transfer.state(.leaving), of: leaving)
        try await partition.store(transfer.state(.gone), of: transfer.becomingGone(partition.slots, on: request))

        var response = MoveRequest.Response()
        if request.release.isEmpty {
            // The target never mentions published slots again, and begins to rely on the log, so no former owner may respond.
            try await partition.verify()
            response.published = try await published(of: request.arrived)
            response.lost = transfer.lost(partition.slots, on: request)
        }
        let frozen = try await freeze(transfer.becomingLeft(partition.slots, on: request), delay: request.delay)
        try await checkMigrations(beforeReleasing: frozen, transfer)
        response.left = frozen.union(transfer.slots(.left, in: partition.slots))
        guard !response.left.isEmpty else { return response }
        // A commit can outlast its pass if its caller has given up.
        async let barrier: Void = partition.waitForOpenTransactions()
        try await partition.store(transfer.state(.left), of: frozen)
        try await barrier
        return response
    }

    /// Releases slots once more to a target that has lost the commits with which it took them.
    private func offerAgain(_ slots: Set<Int>, _ transfer: SlotTransfer) async throws {
        guard !slots.isEmpty else { return }
        let states: [Int: SlotState] = try await partition.set.snapshot(of: transfer.target).states
        let missing: Set<Int> = slots.intersection(transfer.slots(.arriving, in: states))
        try await partition.store(transfer.state(.left), of: missing, reporting: .recopied)
    }

    private func freeze(_ slots: Set<Int>, delay: Duration) async throws -> Set<Int> {
        guard !slots.isEmpty else { return [] }
        try await checkRegistry()
        try await checkObstacles()
        return await partition.freeze(slots, delay: delay, timeout: max(delay, ReleasePace.minTimeout))
    }

    /// A process of a later version may migrate the databases at any time. Released slots would then wait for the whole deploy.
    private func checkMigrations(beforeReleasing frozen: Set<Int>, _ transfer: SlotTransfer) async throws {
        guard !frozen.isEmpty else { return }
        do {
            try await partition.forEachComponent { stored, database in
                try await database.read { try stored.checkCanMove(after: stored.history($0)) }
            }
        } catch {
            try await partition.store(transfer.state(.leaving), of: frozen)
            throw error
        }
    }

    /// A process without partitions writes without a pass, so no slot may leave while one runs.
    private func checkRegistry() async throws {
        try await partition.forEachComponent { [registry] stored, _ in
            let prefix: Bytes = ServiceInstance.keyPrefix + Bytes("\(stored.schema.name)/")
            for entry in try await registry.list(prefix: prefix).kvs {
                guard let instance = try? JSONDecoder().decode(ServiceInstance.self, from: Data(entry.value.array)),
                    instance.partition == nil
                else { continue }
                throw AppError("\(instance.id) was started before the data was partitioned; restart it")
            }
        }
    }

    private func checkObstacles() async throws {
        try await partition.forEachComponent { stored, database in
            guard let obstacle = stored.schema.partitioning?.obstacle else { return }
            if let reason = try await database.read(obstacle) { throw AppError(reason) }
        }
    }

    private func published(of slots: Set<Int>) async throws -> Set<Int> {
        guard !slots.isEmpty else { return [] }
        let current: [ClosedRange<Int64>?] = try await partition.outboxPositions()
        for slot in slots where outboxes[slot] == nil { outboxes[slot] = current }
        return slots.filter { slot in
            zip(outboxes[slot, default: current], current).allSatisfy { earlier, now in
                guard let earlier, let now else { return true }
                return now.lowerBound > earlier.upperBound
            }
        }
    }
}
