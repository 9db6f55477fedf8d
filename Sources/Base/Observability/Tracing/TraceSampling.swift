/// The choice of spans to keep: all spans of the sampled traces, and the failed or slow spans of the others.
public struct TraceSampling: Hashable, Sendable {
    /// The sampled share of the traces that begin in this process, 0...1. For the others, the caller has decided.
    public var share: Double
    /// A span that takes this long is kept in any case; nil keeps none for its duration.
    public var slowAfter: Duration?

    public init(share: Double = 0.01, slowAfter: Duration? = .milliseconds(500)) {
        self.share = share
        self.slowAfter = slowAfter
    }
}
