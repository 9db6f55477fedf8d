import ApusChannels
import ApusPrimitives

extension Partition {
    /// Makes a coordinator run only the sagas whose keys this partition serves. Call it before the coordinator is used.
    ///
    /// A saga has one pass from its claim until it ends or waits for a retry, signal or timer. Hold a pass of your own to start
    /// a saga, send it a signal or intervene. The database must have no other coordinator.
    ///
    /// - Parameter key: gets the ID and the stored JSON, and must not block. A saga without a key runs in the first partition.
    public func admit(
        sagasOf coordinator: SagaCoordinator, key: @escaping @Sendable (_ id: String, _ state: [UInt8]) -> String?
    ) {
        coordinator.labelMetrics(partition: number)
        coordinator.queue.use(PartitionGate(partition: self, readKey: key) { [number] _ in number == 1 })
    }

    /// Makes a worker execute only the jobs and workflows whose keys this partition serves.
    func admit(runsOf worker: WorkflowWorker) {
        let gate = PartitionGate(partition: self, readKey: { id, _ in KeyedSagaID.key(of: id) }) { [self] id in
            // A recurring job works on all keys of its partition, so it waits while they move.
            !isMoving || !id.hasPrefix(BackgroundTables.schedulePrefix)
        }
        worker.queue.use(gate)
    }
}

extension PartitionPass: RunPass {}

/// The pass of a run that never moves.
private struct KeylessPass: RunPass {
    func end() {}
}

private struct PartitionGate: RunGate {
    let partition: Partition
    let readKey: @Sendable (String, [UInt8]) -> String?
    /// Returns whether the run with an ID, which has no key, may execute here now.
    let admitsKeyless: @Sendable (String) -> Bool

    var isMoving: Bool { partition.isMoving }

    func key(of id: String, state: [UInt8]) -> String? { readKey(id, state) }

    func enter(_ key: String?, run id: String) -> (any RunPass)? {
        guard let key else { return admitsKeyless(id) ? KeylessPass() : nil }
        return partition.enterImmediately(slot: PartitionRoute.slot(of: key))
    }

    func watch(for queue: RunQueue) async {
        var served: Set<Int> = []
        var followed: Set<Int> = []
        while !Task.isCancelled {
            let (slots, change) = partition.state.withLock { ($0.gate.states, $0.change) }
            let sources = Set(slots.values.filter { $0.phase == .arriving || $0.phase == .arrived }.map(\.peer))
            followed.formIntersection(sources)
            // The move reports a source that is unavailable, and its next change repeats this.
            for source in sources.subtracting(followed) where (try? await followClock(of: source, queue)) != nil {
                followed.insert(source)
            }
            queue.wake()
            let earlier = exchange(&served, with: Set(slots.filter(\.value.isServed).keys))
            if !served.isSubset(of: earlier) { await queue.adoptArrivals() }
            try? await change.value
        }
    }

    private func followClock(of source: Int, _ queue: RunQueue) async throws {
        let databases = try await partition.set.open(source, for: .serving)
        defer { for stored in databases { stored.close() } }
        for stored in databases {
            try await stored.database.read { try queue.followClock(of: $0, tables: stored.tables($0)) }
        }
    }
}
