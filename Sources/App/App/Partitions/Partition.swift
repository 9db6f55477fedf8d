import ApusChannels
public import ApusCoordination
import ApusPlacement
import ApusPrimitives

/// A partition while this process owns it: its databases, and the gate that all work on its keys must pass.
public final class Partition: Sendable {
    struct State {
        var gate: SlotGate
        /// Sent and replaced when waiting work should ask the gate again.
        var change: Signal<Void> = Signal()
        /// When the last successful check of the epoch began.
        var verified: ContinuousClock.Instant = .now
        var admitted: Int64 = 0
        /// The number of changes of the gate by a move.
        var slotChanges: Int = 0
        var longestWait: Duration = .zero
        /// Whether the takeover found stopped or suspended slots, or a loss of slots that has not been accepted.
        var isDisputed: Bool = false
        var removalChecks: [@Sendable () async throws -> Bool] = []
        /// Run before slots are copied here, with the databases of their source. They may be repeated.
        var arrivalHooks: [@Sendable ([StoredDatabase]) async throws -> Void] = []
    }

    /// The number of the partition, from 1. The first partition is never removed.
    public let number: Int
    let set: PartitionSet
    let fence: PartitionFence
    /// The databases by the name of their component. The control database is under `DataLayout.controlName`.
    let databases: [String: ComponentDatabase]
    let control: ComponentDatabase
    /// The databases as they were opened, beginning with the control database. They have no fence, so nothing may write to them.
    let stored: [StoredDatabase]
    /// The data that its hosts register. As `ServiceClientSettings.partition`, it keeps calls within the partition.
    public let announcement: PartitionAnnouncement
    let state: Locked<State>
    let logger: Logger

    init(
        _ number: Int, of set: PartitionSet, fence: PartitionFence, stored: [StoredDatabase], slots: [Int: SlotState],
        logger: Logger
    ) {
        let state: Locked<State> = Locked(State(gate: SlotGate(slots)))
        let opened: [ComponentDatabase] = stored.map { database in
            let check = MisplacedWriteCheck(
                of: database.schema, isResharding: { set.catalog.isResharding || state.withLock { $0.gate.isMoving } },
                accepts: { slot in state.withLock { $0.gate.acceptsWrites(to: slot) } })
            return ComponentDatabase(database, fence: fence, writeCheck: check, logger: logger)
        }
        self.number = number
        self.set = set
        self.fence = fence
        self.stored = stored
        self.logger = logger
        control = opened[0]
        databases = Dictionary(uniqueKeysWithValues: zip(stored.map(\.schema.name), opened))
        announcement = PartitionAnnouncement(
            number: number, epoch: fence.epoch, slots: Set(slots.filter(\.value.isAnnounced).keys))
        self.state = state
    }

    /// Increases with every change of the owner.
    public var epoch: Int64 { fence.epoch }

    /// The numbers of all partitions, ascending, including those that are being removed. It may be a second out of date.
    public var members: [Int] { self.set.catalog.members.map(\.number) }

    /// The numbers of the partitions that were removed or given up.
    package var departed: [Int] {
        // The catalog may be out of date, so a number that it has not issued yet belongs to a new partition.
        let catalog: PartitionCatalog = self.set.catalog
        return (1..<catalog.nextNumber).filter { number in !catalog.members.contains { $0.number == number } }
    }

    /// Whether the takeover found stopped or suspended slots, or a loss of slots that has not been accepted.
    package var isDisputed: Bool { state.withLock { $0.isDisputed } }

    /// Whether a resharding is removing this partition.
    package var isBeingRemoved: Bool { !self.set.catalog.goal.contains(number) }

    /// Whether it is being removed and serves no key any more, so that it must return whatever it has borrowed.
    ///
    /// Once it is true, no cancellation brings a key back.
    package var isVacated: Bool { isBeingRemoved && !slots.values.contains(where: \.isAnnounced) }

    /// Whether slots are moving in or out. The tables then also have rows of keys that the partition does not serve.
    public var isMoving: Bool { state.withLock { $0.gate.isMoving } }

    /// The slots whose keys are here at this moment. A read without a pass is complete for those that are here before and after it.
    public var servedSlots: Set<Int> { Set(slots.filter(\.value.isServed).keys) }

    var slots: [Int: SlotState] { state.withLock { $0.gate.states } }

    /// Returns the database of a partitioned component. Its commits fail once another process owns the partition.
    public func database(of component: String) -> ComponentDatabase? { databases[component] }

    /// Returns whether the key is here at this moment. Use `enter` to keep it here.
    public func serves(_ key: String) -> Bool {
        let slot = PartitionRoute.slot(of: key)
        return state.withLock { $0.gate.states[slot]?.isServed == true }
    }

    /// Keeps a key in this partition until the pass ends. Every write for the key, and every read of it, needs one.
    ///
    /// It waits while the key's slot is being switched. Passes may be nested. Hold none during a long wait, because a
    /// slot moves only at a moment when it has no pass.
    ///
    /// - Parameter isForwarded: whether another partition has sent the work here.
    /// - Throws: `WrongPartition`; `Problem` 503 if the switch has stalled, or the ownership is in doubt; `CancellationError`.
    public func enter(_ key: String, isForwarded: Bool = false) async throws -> PartitionPass {
        let slot = PartitionRoute.slot(of: key)
        let start = ContinuousClock.now
        // After a pause of the process, the slots in memory may be out of date.
        if state.withLock({ start - $0.verified > Self.maxUnverified }) {
            do { try await verify() } catch is SQLError { throw Self.unavailable }
        }
        var waited: Duration = .zero
        while true {
            let (decision, change) = state.withLock { state in
                let decision = state.gate.enter(slot, isForwarded: isForwarded, waited: waited)
                if decision == .admit { state.admitted += 1 }
                state.longestWait = max(state.longestWait, waited)
                return (decision, state.change)
            }
            switch decision {
            case .admit: return PartitionPass(of: self, slot: slot)
            case .redirect(let other): throw WrongPartition(route: other.map { .partition($0) } ?? .key(key))
            case .reject: throw Self.unavailable
            case .wait(let limit): try await Self.wait(for: change, atMost: limit)
            }
            waited = ContinuousClock.now - start
        }
    }

    /// Runs `body` with a pass for the key.
    ///
    /// - Throws: as `enter`, or the error of `body`.
    public func withKey<Value>(_ key: String, isForwarded: Bool = false, _ body: () async throws -> Value) async throws
        -> Value
    {
        let pass = try await enter(key, isForwarded: isForwarded)
        defer { pass.end() }
        return try await body()
    }

    /// Returns when the partitions that keys have come from have published their events. A relay calls it before it publishes.
    package func waitForEarlierEvents() async throws {
        while let change = state.withLock({ $0.gate.states.values.contains { $0.phase == .arrived } ? $0.change : nil })
        {
            try await change.value
        }
    }

    /// Adds a condition for the removal of this partition, which is asked repeatedly once all slots have left.
    package func beforeRemoval(_ isDone: @escaping @Sendable () async throws -> Bool) {
        state.withLock { $0.removalChecks.append(isDone) }
    }

    /// Waits until one of the slots is idle, and returns all that are frozen then. Only `store` thaws them.
    ///
    /// - Parameter delay: how long new work is held back meanwhile.
    func freeze(_ slots: Set<Int>, delay: Duration, timeout: Duration) async -> Set<Int> {
        let change: Signal<Void>? = state.withLock { state in
            state.gate.drain(slots, delay: delay)
            return state.gate.frozen.isEmpty ? state.change : nil
        }
        if let change { try? await Self.wait(for: change, atMost: timeout) }
        return changeGate { gate in
            gate.drain([], delay: .zero)
            return gate.frozen.intersection(slots)
        }
    }

    /// Commits the state of some slots, and then acts on it. After an error the stored state is in doubt, so the owner restarts.
    ///
    /// - Parameter extra: runs in the same transaction.
    func store(
        _ new: SlotState?, of slots: Set<Int>, extra: @escaping @Sendable (any SQLConnection) throws -> Void = { _ in }
    ) async throws {
        guard !slots.isEmpty else { return }
        do {
            // A cancelled caller must not leave the slots frozen.
            try await Task.detached { [control] in
                try await control.transaction { connection in
                    try SlotState.write(new, of: slots, connection)
                    try extra(connection)
                }
            }.value
        } catch {
            fence.lost.send()
            throw error
        }
        changeGate { gate in
            gate.set(new, of: slots)
            announcement.update(slots: Set(gate.states.filter(\.value.isAnnounced).keys))
        }
    }

    func leave(_ slot: Int) {
        state.withLock { $0.gate.leave(slot) ? exchange(&$0.change, with: Signal()) : nil }?.send()
    }

    private static let unavailable: Problem = .unavailable(
        "The partition of this request is unavailable.", policy: "partition", retryAfter: .seconds(1))

    private func changeGate<Value: Sendable>(_ body: (inout SlotGate) -> Value) -> Value {
        let (value, change) = state.withLock { state in
            state.slotChanges += 1
            return (body(&state.gate), exchange(&state.change, with: Signal()))
        }
        change.send()
        return value
    }

    private static func wait(for change: Signal<Void>, atMost limit: Duration) async throws {
        // An inherited deadline that has passed would end each wait immediately, and the caller would spin.
        await Deadline.$current.withValue(nil) { _ = try? await Deadline.within(limit) { try await change.value } }
        try Task.checkCancellation()
    }
}
