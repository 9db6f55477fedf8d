import ApusEdge
import ApusPrimitives
import ApusResilience
import EdgeSimulation
import Foundation
import TestSupport

extension FleetStory {
    /// The time after which a wait counts as failed.
    private var timeout: Duration { .seconds(120) + options.interval * 30 }
    private var pollInterval: Duration { min(options.interval / 10, .milliseconds(500)) }

    var traffic: BadLink.Counts {
        nodes.map(\.link.counts).reduce(into: BadLink.Counts()) { sum, counts in
            sum.sent += counts.sent
            sum.received += counts.received
            sum.connections += counts.connections
        }
    }

    mutating func note(_ what: String, _ measured: String) {
        rows.append("| \(what) | \(measured) |")
        FileHandle.standardError.write(Data("[\(text(.now - began))] \(what): \(measured)\n".utf8))
    }

    func text(_ span: Duration) -> String {
        span >= .seconds(1) ? String(format: "%.1f s", span.seconds) : String(format: "%.3g ms", span.seconds * 1_000)
    }

    /// Records how long it takes until `holds` is true of each node.
    mutating func time(_ what: String, among names: Set<String>? = nil, _ holds: (SimulatedNode) -> Bool) async throws {
        note(what, spread(try await times(what, among: nodes.filter { names?.contains($0.name) ?? true }, holds)))
    }

    func times(_ what: String, among: [SimulatedNode], _ holds: (SimulatedNode) -> Bool) async throws -> [Duration] {
        var (left, times, start) = (among, [Duration](), ContinuousClock.now)
        while !left.isEmpty {
            guard .now - start < timeout else {
                throw Broken("\(what): \(left.count) nodes are left, such as \(left[0].name): \(left[0].node.status)")
            }
            try await TimeSource.continuous.sleep(for: pollInterval)
            left.removeAll(where: holds)
            times += Array(repeating: .now - start, count: among.count - left.count - times.count)
        }
        return times
    }

    @discardableResult
    func wait(_ what: String, _ holds: (FleetStatus) -> Bool) async throws -> FleetStatus {
        let start = ContinuousClock.now
        while true {
            // A busy center may reject an operator's request like any other.
            let status = try? await fleet.status()
            if let status, holds(status) { return status }
            guard .now - start < timeout else { throw Broken("waited in vain for \(what): \(status?.finding ?? "")") }
            try await TimeSource.continuous.sleep(for: pollInterval * 2)
        }
    }

    /// Waits for the end of a canary.
    ///
    /// - Returns: the nodes that were seen to run the version.
    @discardableResult
    mutating func verdict(_ what: String, on version: Int, is expected: String) async throws -> Set<String> {
        var (tried, start) = (Set<String>(), ContinuousClock.now)
        let status = try await wait("the verdict on model \(version)") { status in
            tried.formUnion(nodes.filter { $0.node.status.model == version }.map(\.name))
            return status.trial == nil
        }
        guard let event = status.history.last, event.contains(expected) else {
            throw Broken("\(what): expected '\(expected)', but \(status.history.last ?? "")")
        }
        note("\(what), until the verdict", "\(text(.now - start)): \(event)")
        return tried
    }

    /// One device on the loopback of one node, whose link to the center has the fleet's delay and no loss.
    mutating func measureJudgements() async throws {
        var settings = EdgeNode.Settings()
        BadLink(roundTrip: options.roundTrip).attach(to: &settings.uplink)
        (settings.listen, settings.uplink.timeout) = ("127.0.0.1:0", .seconds(60))
        let node = try EdgeNode(
            centers: cloud.addresses, credential: cloud.keys.center.issue(.node, named: "timed"),
            folder: folder.file("timed"), settings: settings, logger: SimulatedNode.quiet)
        async let _ = node.run()
        try await eventually { node.status.model != nil }
        var deviceSettings = UplinkSettings()
        deviceSettings.timeout = .seconds(60)
        let device = try await EdgeDevice(
            nodes: ["127.0.0.1:\(node.port)"], credential: cloud.keys.center.issue(.device, named: "car"),
            folder: folder.file("car"), settings: deviceSettings, logger: SimulatedNode.quiet)
        async let _ = device.run()
        try await eventually { device.status.model != nil }
        var road = SyntheticRoad(seed: options.seed)
        let places: [(EdgeTier, String, Int)] = [
            (.device, "on the device", nodes.count), (.edge, "at the edge node, over TLS on the loopback", nodes.count),
            (.cloud, "in the center, behind a made delay of \(text(options.roundTrip))", min(nodes.count / 100, 20)),
        ]
        for (tier, place, count) in places {
            var times: [Duration] = []
            for sample in road.samples(count) {
                let start = ContinuousClock.now
                guard try await device.judge(sample.features, from: tier).tier == tier else {
                    throw Broken("not judged \(place)")
                }
                times.append(.now - start)
            }
            note("a judgement \(place)", spread(times.sorted()))
        }
    }

    private func spread(_ sorted: [Duration]) -> String {
        let (middle, most, last) = (sorted[sorted.count / 2], sorted[sorted.count * 99 / 100], sorted[sorted.count - 1])
        return "median \(text(middle)), 99 % \(text(most)), all \(text(last))"
    }
}
