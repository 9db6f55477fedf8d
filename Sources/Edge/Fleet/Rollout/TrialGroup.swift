/// The statistics of the canary nodes or of the rest, as sums that can be added across centers.
package struct TrialGroup: Equatable, Sendable, Codable {
    /// The number of nodes that were connected when the canary began.
    package var enrolled = 0
    /// The number of nodes that are connected now.
    package var heard = 0
    /// The number of nodes that have rejected the model.
    package var refusing = 0
    package private(set) var nodes = 0
    package private(set) var outcomes = 0.0
    private var rates = 0.0
    private var squares = 0.0
    private var reciprocals = 0.0

    package init() {}

    /// The mean of the nodes' error rates: a busy node counts no more than another.
    package var errorRate: Double { rates / Double(max(nodes, 1)) }

    package mutating func addNode(outcomes count: Int, errors: Int) {
        guard count > 0 else { return }
        let rate = min(Double(errors) / Double(count), 1)
        (nodes, outcomes, reciprocals) = (nodes + 1, outcomes + Double(count), reciprocals + 1 / Double(count))
        (rates, squares) = (rates + rate, squares + rate * rate)
    }

    mutating func add(_ other: TrialGroup) {
        (enrolled, heard, refusing) = (enrolled + other.enrolled, heard + other.heard, refusing + other.refusing)
        (nodes, outcomes, reciprocals) = (
            nodes + other.nodes, outcomes + other.outcomes, reciprocals + other.reciprocals
        )
        (rates, squares) = (rates + other.rates, squares + other.squares)
    }

    /// The normal quantile that leaves 0.05 % above it.
    private static let z = 3.29

    /// Returns a confidence interval for this error rate minus that of `rest`. Each bound is wrong 0.05 % of the time.
    ///
    /// It is Welch's interval over nodes, because nodes are the sampling unit and one node's outcomes are correlated.
    /// Nodes that agree by chance would make it too narrow, so the binomial interval is its minimum width.
    package func excess(over rest: TrialGroup) -> ClosedRange<Double> {
        let rate = (errorRate * outcomes + rest.errorRate * rest.outcomes + 5) / (outcomes + rest.outcomes + 10)
        let binomial = [self, rest].reduce(0) { $0 + rate * (1 - rate) * $1.reciprocals / Double($1.nodes * $1.nodes) }
        // Error rates are skewed: a small group often misses the few bad nodes, and underrates its own variance.
        let shared = nodes < rest.nodes ? rest.variance : 0
        let parts = [(max(variance, shared), Double(nodes)), (rest.variance, Double(rest.nodes))]
        let spread = parts.reduce(0) { $0 + $1.0 / $1.1 }
        let weight = parts.reduce(0) { $0 + ($1.0 / $1.1) * ($1.0 / $1.1) / max($1.1 - 1, 1) }
        let welch = weight > 0 ? Self.student(freedom: spread * spread / weight) * spread.squareRoot() : 0
        let (excess, width) = (errorRate - rest.errorRate, max(welch, Self.z * binomial.squareRoot()))
        return excess - width...excess + width
    }

    private var variance: Double { nodes > 1 ? max(squares - rates * errorRate, 0) / Double(nodes - 1) : 0 }

    /// Student's quantile for `z`, by its expansion in powers of 1 / freedom.
    private static func student(freedom: Double) -> Double {
        z + (9.725 + (26.116 + (53.43 + 90 / freedom) / freedom) / freedom) / freedom
    }
}
