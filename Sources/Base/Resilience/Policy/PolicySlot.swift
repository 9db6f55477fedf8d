/// Holds a component of a policy, such as its breaker, that can be disabled and enabled while calls run. Each such
/// change increments `generation`, which invalidates the permits that the old component issued.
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

    /// Mutates `part`, which is moved out of this value while `body` runs to avoid a copy-on-write.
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
