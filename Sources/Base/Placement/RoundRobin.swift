/// Picks the endpoints with a positive weight in rotation. It starts at a random one, to spread the clients.
package struct RoundRobin<ID: Hashable & Sendable>: LoadBalancer {
    @usableFromInline var last: Int?

    @inlinable
    package init() {}

    @inlinable
    package mutating func pick(
        from candidates: [Candidate<ID>], using random: inout some RandomNumberGenerator
    ) -> Int? {
        guard !candidates.isEmpty else { return nil }
        let start = last.map { $0 + 1 } ?? Int.random(in: 0..<candidates.count, using: &random)
        for step in 0..<candidates.count {
            let index = (start + step) % candidates.count
            if candidates[index].weight > 0 {
                last = index
                return index
            }
        }
        return nil
    }
}
