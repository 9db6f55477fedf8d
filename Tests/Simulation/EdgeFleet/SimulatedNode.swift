import ApusEdge
import ApusPrimitives
import ApusResilience
import ApusStorage
import EdgeSimulation
import Logging

/// A real `EdgeNode` behind a bad link, with a wrong clock. Its vehicles are a function, and its files are not synced.
final class SimulatedNode: Sendable {
    static let quiet = Logger(label: "edge-fleet") { _ in SwiftLogNoOpLogHandler() }
    static let outcomesPerRound = 4

    let name: String
    let node: EdgeNode
    let link: BadLink
    let reported = Locked(0)
    private let seed: UInt64

    init(_ index: Int, _ options: EdgeFleet, cloud: SimulatedCloud, folder: String) throws {
        (name, seed) = ("node-\(index)", options.seed << 32 + UInt64(index))
        link = BadLink(roundTrip: options.roundTrip, loss: options.loss, seed: seed)
        var settings = EdgeNode.Settings()
        link.attach(to: &settings.uplink)
        (settings.listens, settings.uplink.disk.sync) = (false, { _ in 0 })
        settings.uplink.time = .off(by: .seconds(3_600 * (index % 3 - 1)))
        // The usual back-off, at the usual interval.
        settings.uplink.backOff = RetryPolicy(
            baseDelay: options.interval * 0.4, maxDelay: options.interval * 6, jitter: .full)
        node = try EdgeNode(
            centers: cloud.addresses, credential: cloud.keys.center.issue(.node, named: name),
            folder: "\(folder)/\(name)",
            settings: settings, logger: Self.quiet)
    }

    /// Reports outcomes about once in two intervals; in one round of 200 the link is down for an interval.
    func drive(interval: Duration, while isDriving: @Sendable () -> Bool) async throws {
        var (road, random) = (SyntheticRoad(seed: seed), SeededRandom(seed: ~seed))
        try await TimeSource.continuous.sleep(for: interval * Double.random(in: 0...2, using: &random))
        while isDriving() {
            // A slow machine gets fewer reports, instead of a backlog that makes it slower still.
            if node.status.queued > 3 * Self.outcomesPerRound { try await node.uplink.flush() }
            let before = reported.withLock { $0 }
            reported.withLock { $0 += Self.outcomesPerRound }
            try await node.receive(
                road.samples(Self.outcomesPerRound).enumerated().map {
                    try EdgeReport(device: name, stream: seed, sequence: before + $0 + 1, content: .outcome($1))
                })
            if random.next() % 200 == 0 {
                link.condition = .down
                try await TimeSource.continuous.sleep(for: interval)
                link.condition = .up
            }
            try await TimeSource.continuous.sleep(for: interval * Double.random(in: 1.5...2.5, using: &random))
        }
    }
}
