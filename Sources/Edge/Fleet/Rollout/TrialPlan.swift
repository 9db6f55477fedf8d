import ApusPrimitives

/// How a new model is tried before the whole fleet gets it.
public struct TrialPlan: Hashable, Sendable, Codable {
    /// The nodes that try it, 1...50.
    public var percent = 10
    /// It is promoted when its error rate is shown to be less than this above that of the rest; 0.001...0.5.
    public var margin = 0.02
    /// Nodes with outcomes that each group needs before it is judged; 1 or more.
    public var minNodes = 5
    /// Outcomes that each group needs before it is judged; 1 or more.
    public var minOutcomes = 200
    /// It is not promoted earlier.
    public var minDuration = Duration.seconds(120)
    /// It is taken back when it is still undecided then.
    public var maxDuration = Duration.seconds(3_600)
    /// It is taken back when its nodes have been missing for so long.
    public var silence = Duration.seconds(60)

    public init() {}

    /// - Throws: `EdgeError` `.invalid`, which names the value that is out of range.
    public func check() throws(EdgeError) {
        let rules = [
            ((1...50).contains(percent), "a canary must run on 1 to 50 % of the nodes, not \(percent)"),
            ((0.001...0.5).contains(margin), "the margin must be between 0.001 and 0.5, not \(margin)"),
            (minNodes > 0 && minOutcomes > 0, "a canary needs at least one node and one outcome in each group"),
            (
                minDuration >= .zero && minDuration < maxDuration,
                "a canary's minimum duration must be below its maximum"
            ),
            (silence > .zero, "a canary's silence timeout must be positive"),
        ]
        if let broken = rules.first(where: { !$0.0 }) { throw EdgeError(.invalid, broken.1) }
    }

    /// The same on every center, and a new draw for each version.
    package func chooses(_ node: String, for version: Int) -> Bool {
        var random = SeededRandom(seed: UInt64(CRC32C.checksum(node.utf8)) << 32 ^ UInt64(version))
        return random.next() % 100 < percent
    }
}
