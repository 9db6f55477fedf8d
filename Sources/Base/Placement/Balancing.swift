/// The algorithm by which an `EndpointTable` chooses among the eligible endpoints.
public enum Balancing: String, Hashable, Sendable, Codable, CaseIterable {
    /// The less loaded of two random ones (`PowerOfTwoChoices`).
    case leastRequest
    /// Each endpoint in rotation, whatever its weight (`RoundRobin`).
    case roundRobin
    /// In proportion to the weights (`WeightedRoundRobin`).
    case weighted
    /// The one of two random endpoints that should respond sooner (`LowestLatency`).
    case lowestLatency
    /// All calls with the same key go to the same endpoint, in every process (`HashRing`); calls without a key as with
    /// `leastRequest`.
    case consistentHash
}
