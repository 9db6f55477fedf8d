/// Holds an optional component of a policy, such as its breaker. The component can be enabled or disabled while calls
/// run. Doing so increments `generation`, which invalidates all permits issued before.
struct PolicySlot<Part: Sendable>: Sendable {
    private(set) var generation: UInt32 = 0
    var part: Part?

    init(_ part: Part?) {
        self.part = part
    }

    func tag<Permit>(_ permit: Permit) -> PolicyPermit<Permit> {
        PolicyPermit(permit: permit, generation: generation)
    }

    func issued<Permit>(_ permit: PolicyPermit<Permit>) -> Bool {
        permit.generation == generation
    }

    /// Mutates `part` in place, without triggering a copy-on-write.
    mutating func change<Result>(_ body: (inout Part) -> Result) -> Result? {
        guard var taken = part.take() else { return nil }
        defer { part = taken }
        return body(&taken)
    }

    mutating func replace(with part: Part?) {
        self.part = part
        generation &+= 1
    }
}

struct PolicyPermit<Permit: Sendable>: Sendable {
    let permit: Permit
    let generation: UInt32
}
