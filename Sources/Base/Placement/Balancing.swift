/// How an `EndpointTable` chooses among the endpoints that can take a call.
public enum Balancing: String, Hashable, Sendable, Codable, CaseIterable {
    /// The less loaded of two random ones (`PowerOfTwoChoices`).
    case leastRequest
    /// Each in turn, whatever its weight (`RoundRobin`).
    case roundRobin
    /// Each as often as its weight says (`WeightedRoundRobin`).
    case weighted
    /// Of two random ones the one that should answer sooner (`LowestLatency`).
    case lowestLatency
    /// All calls with the same key go to the same endpoint, in every process (`HashRing`); calls without a key as with
    /// `leastRequest`.
    case consistentHash
}
