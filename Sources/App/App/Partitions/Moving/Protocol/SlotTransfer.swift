/// Decides how the states of the slots change that move from one partition to another. A value without I/O.
///
/// Each method takes the stored states of the deciding partition, and returns the slots that get the phase in its name.
struct SlotTransfer: Sendable {
    typealias States = [Int: SlotState]

    let version: Int
    let source: Int
    let target: Int
    let slots: Set<Int>
    /// Whether a cancellation has begun, so that only the slots that have left still move.
    let isHalted: Bool
    /// The slots that the source gives to all its targets.
    private let given: Set<Int>

    init(from source: Int, to target: Int, in catalog: PartitionCatalog) {
        self.source = source
        self.target = target
        version = catalog.version
        slots = catalog.movingSlots(from: source, to: target)
        isHalted = catalog.isHalted
        given = catalog.movingSlots(from: source)
    }

    func state(_ phase: SlotState.Phase) -> SlotState {
        switch phase {
        case .owned: .owned
        case .leaving, .left, .gone, .suspended: SlotState(phase: phase, peer: target)
        case .arriving, .arrived: SlotState(phase: phase, peer: source)
        }
    }

    /// Returns the slots that have a phase now, or no state. Stopped slots have neither.
    func slots(_ phase: SlotState.Phase?, in states: States) -> Set<Int> {
        slots.filter { states[$0]?.phase == phase && states[$0] != .stopped }
    }

    /// Returns the target's request, which asks for no release.
    func request(_ states: States) -> MoveRequest {
        MoveRequest(
            version: version, target: target, arrived: slots(.arrived, in: states),
            arriving: slots(.arriving, in: states))
    }

    /// The target stores this before its first request, once it has discarded any earlier copy.
    func becomingArriving(_ states: States) -> Set<Int> {
        slots(nil, in: states).union(slots(.arriving, in: states).filter { states[$0]?.peer != source })
    }

    /// The source stores this at any request, once it logs changes.
    func becomingLeaving(_ states: States) -> Set<Int> { slots(.owned, in: states) }

    /// The source stores this for those that it can freeze. It releases no more while some wait for the target.
    func becomingLeft(_ states: States, on request: MoveRequest) -> Set<Int> {
        guard !isHalted, slots(.left, in: states).isEmpty else { return [] }
        return slots(.leaving, in: states).intersection(request.release)
    }

    /// The target stores this once it has applied the log to an end that it has read after the response.
    func becomingArrived(_ states: States, on response: MoveRequest.Response) -> Set<Int> {
        slots(.arriving, in: states).intersection(response.left)
    }

    func becomingGone(_ states: States, on request: MoveRequest) -> Set<Int> {
        slots(.left, in: states).intersection(request.arrived)
    }

    func becomingOwned(_ states: States, on response: MoveRequest.Response) -> Set<Int> {
        slots(.arrived, in: states).intersection(response.published)
    }

    func becomingStopped(_ states: States, on response: MoveRequest.Response) -> Set<Int> {
        slots(.arriving, in: states).intersection(response.lost)
    }

    /// Returns whether the target has got slots that the source still serves, so that the source has lost commits.
    func isSourceBehind(_ states: States, on request: MoveRequest) -> Bool {
        slots.intersection(request.arrived).contains { states[$0]?.isServed == true }
    }

    /// Returns whether the source has slots that still await their repair. No scan may begin then, because the source logs
    /// changes only once a slot is `leaving`.
    func isSourceUnsettled(_ states: States) -> Bool {
        slots.contains { [.arriving, .arrived, .suspended].contains(states[$0]?.phase) }
    }

    /// Returns the slots that the target has confirmed and asks for again, while the source still has their rows and log.
    ///
    /// The request may just be late. The source stores `left` for those that the target's database has as `arriving`.
    func askedAgain(_ states: States, on request: MoveRequest) -> Set<Int> {
        Self.haveGone(given, states) ? [] : slots(.gone, in: states).intersection(request.arriving)
    }

    /// Returns the slots that the target asks for, and whose rows the source has begun to delete.
    func lost(_ states: States, on request: MoveRequest) -> Set<Int> {
        (Self.haveGone(given, states) ? slots : slots(nil, in: states)).intersection(request.arriving)
    }

    /// Returns whether the request is about further slots, and not only about those whose move is decided.
    func needsLog(_ states: States, on request: MoveRequest) -> Bool {
        !isHalted && slots(.left, in: states).isEmpty && !slots(.leaving, in: states).isEmpty
            && (request.arrived.isEmpty || !request.release.isEmpty)
    }

    /// Returns whether the targets serve all slots that a source gives, so that it can delete their rows in one scan.
    static func haveGone(_ slots: Set<Int>, _ states: States) -> Bool {
        slots.allSatisfy { states[$0] == nil || states[$0]?.phase == .gone }
    }
}
