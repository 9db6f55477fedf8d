/// The handling of the requests that a rule matches: their destinations, edits, timeout and retries.
package struct TrafficRoute: Hashable, Sendable {
    package struct Destination: Hashable, Sendable {
        /// The cluster; nil for an invalid reference, whose share of the requests gets 500.
        package var cluster: UpstreamCluster?
        package var weight = 1
        /// Applied after the route's own header changes.
        package var requestHeaders = HeaderChanges()
        package var responseHeaders = HeaderChanges()
        /// Used only in a route that has no `pathRewrite` of its own.
        package var pathRewrite: PathRewrite?
        /// A redirect that this destination's share of the requests gets instead of being forwarded.
        package var redirect: Redirection?
        /// Whether the files suggest that the service does not exist. Without endpoints, requests get 500, not 503.
        package var isUndefined: Bool = false

        package init(_ cluster: UpstreamCluster?) { self.cluster = cluster }
    }

    package enum Answer: Hashable, Sendable {
        case redirect(Redirection)
        case fixed(status: Int, body: [UInt8])
    }

    /// The label in metrics.
    package var name: String
    /// File and line, if it came from a file.
    package var origin: String?
    package var destinations: [Destination] = []
    /// A local reply, which the gateway sends instead of forwarding.
    package var answer: Answer?
    package var pathRewrite: PathRewrite?
    package var requestHeaders = HeaderChanges()
    package var responseHeaders = HeaderChanges()
    /// The time limit until the response begins, across all attempts; nil for none.
    package var timeout: Duration?
    package var retry = RetryPlan()
    package var fault = InjectedFault()
    package var mirrors: [MirrorRule] = []
    package var canary: CanaryPlan?

    package init(name: String) { self.name = name }

    package var clusters: [UpstreamCluster] {
        destinations.compactMap(\.cluster) + mirrors.map(\.cluster) + (canary.map { [$0.mirror.cluster] } ?? [])
    }

    package var pathRewrites: [PathRewrite] { pathRewrite.map { [$0] } ?? destinations.compactMap(\.pathRewrite) }

    package var totalWeight: Int { destinations.reduce(0) { $0 + $1.weight } }

    /// The index of the destination that a uniformly random number selects; nil if none has weight.
    package func destination(for draw: UInt64) -> Int? {
        var rest = Int(draw.multipliedFullWidth(by: UInt64(totalWeight)).high)
        return destinations.indices.first {
            rest -= destinations[$0].weight
            return rest < 0
        }
    }
}
