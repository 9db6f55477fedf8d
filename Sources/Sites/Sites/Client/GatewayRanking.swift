/// Ranks the gateways of a `SiteClient`: healthy ones first, then degraded, then failed, and by latency within a group.
struct GatewayRanking: Sendable {
    enum Outcome: Sendable {
        case responded
        /// The gateway responded, but its site is partitioned or draining.
        case degraded
        case failed
    }

    private struct Entry: Sendable {
        var samples: [Duration] = []
        /// How many more probes must succeed before a failed gateway is considered healthy again.
        var penalty = 0
        var isDegraded = false

        var latency: Duration? { samples.isEmpty ? nil : samples.sorted()[(samples.count - 1) / 2] }
        var tier: Int { penalty > 0 ? 2 : isDegraded ? 1 : 0 }
    }

    private static let maxSamples = 5
    private static let failurePenalty = 2

    /// The indices of the client's gateways, best first.
    private(set) var order: [Int]
    private var entries: [Entry]

    init(count: Int) {
        (order, entries) = (Array(0..<count), Array(repeating: Entry(), count: count))
    }

    var hasFavourite: Bool { order.first.map { entries[$0].tier == 0 && entries[$0].latency != nil } ?? false }

    /// Records an outcome and re-ranks the gateways. `probeTime` is a probe's latency. It is nil for other requests,
    /// whose durations vary too much to be compared.
    mutating func note(_ outcome: Outcome, of gateway: Int, probeTime: Duration? = nil) {
        if outcome == .failed {
            entries[gateway].penalty = Self.failurePenalty
        } else {
            entries[gateway].isDegraded = outcome == .degraded
            entries[gateway].penalty = probeTime == nil ? 0 : max(0, entries[gateway].penalty - 1)
            if let probeTime {
                entries[gateway].samples = entries[gateway].samples.suffix(Self.maxSamples - 1) + [probeTime]
            }
        }
        let best = order[0]
        func rank(_ gateway: Int) -> (Int, Duration, Int) {
            // Give the current best gateway a head start. Otherwise small changes in latency would move a user back and
            // forth between sites, whose data may differ.
            let latency = entries[gateway].latency.map { gateway == best ? $0 * 0.8 - .milliseconds(2) : $0 }
            return (entries[gateway].tier, latency ?? .seconds(Int32.max), gateway)
        }
        order.sort { rank($0) < rank($1) }
    }
}
