import ApusEdge
import ApusPrimitives
import ApusResilience
import EdgeSimulation
import Foundation
import TestSupport

/// The scenario that the fleet goes through, and the conditions that must hold at each step.
struct FleetStory {
    let options: EdgeFleet
    let cloud: SimulatedCloud
    let folder: TemporaryDirectory
    let fleet: EdgeOperator
    let nodes: [SimulatedNode]
    let began = ContinuousClock.now
    var rows: [String] = []
    private var plan = TrialPlan()

    init(_ options: EdgeFleet, cloud: SimulatedCloud, folder: TemporaryDirectory) throws {
        (self.options, self.cloud, self.folder, fleet) = (options, cloud, folder, try cloud.fleet)
        nodes = try (0..<options.nodes).map { try SimulatedNode($0, options, cloud: cloud, folder: folder.path) }
        (plan.minDuration, plan.silence) = (options.interval * 3, max(options.interval * 6, .seconds(30)))
        // A small fleet would take minutes to show as much.
        if options.nodes < 1_000 { (plan.percent, plan.margin) = (30, 0.05) }
    }

    mutating func play() async throws {
        let (isDriving, interval) = (Locked(true), options.interval)
        note(
            "fleet",
            "\(nodes.count) nodes, 2 centers, a control plane of \(options.members); a sync every \(text(interval))")
        note(
            "links", "\(text(options.roundTrip)) round trip, \(options.loss * 100) % loss, outages; clocks an hour off")
        try await withThrowingTaskGroup(of: Void.self) { group in
            defer { group.cancelAll() }
            for one in nodes {
                group.addTask { try await one.node.run() }
                group.addTask { try await one.drive(interval: interval) { isDriving.withLock { $0 } } }
            }
            try await time("all start at once, until connected") { $0.node.status.isConnected }
            try await update()
            try await failCenters()
            try await rest()
            isDriving.withLock { $0 = false }
            // Only the drivers end by themselves.
            for _ in nodes { try await group.next() }
            try await audit()
        }
        try await measureJudgements()
        note("whole run", text(.now - began))
    }

    private mutating func update() async throws {
        try await wait("the first reports") { $0.reports >= 300 }
        var trainer = ModelTrainer()
        trainer.steps = 4_000
        let first = try await fleet.train(trainer, samples: 300).model
        try await fleet.publish(first)
        try await time("first model (\(first.bytes.count) bytes), until it judges") { $0.node.status.model == 1 }

        try await fleet.set(["speed-limit": "90"])
        try await time("a changed setting, until it holds") { $0.node.settings["speed-limit"] == "90" }

        try await wait("more reports") { $0.reports >= 2_000 }
        let good = try await fleet.train(trainer, samples: 2_000).model
        let difference = ByteDifference.from(first.bytes, to: good.bytes)?.count ?? good.bytes.count
        try await verdict(
            "good update (difference: \(difference) bytes)", on: fleet.publish(good, plan: plan), is: "was promoted")
        try await time("after the promotion, until it judges") { $0.node.status.model == 2 }

        let worse = try SyntheticRoad.model(from: good, isSpoiled: true)
        let tried = try await verdict(
            "worse update", on: fleet.publish(worse, plan: plan), is: "was rolled back: it is worse")
        guard !tried.isEmpty, tried.allSatisfy({ plan.chooses($0, for: 3) }) else {
            throw Broken("the worse model ran on other nodes than those of its trial")
        }
        try await time("after that, until the \(tried.count) nodes that ran it are back", among: tried) {
            $0.node.status.model == 2
        }

        let fooled = try await verdict("forged model", on: cloud.forge(worse, plan: plan), is: "rejected it")
        guard fooled.isEmpty else { throw Broken("\(fooled.count) nodes ran the forged model") }
        try await wait("the rejections") { $0.census.rejections["model 4 has no valid signature"] != nil }
    }

    private mutating func failCenters() async throws {
        let before = try await fleet.status()
        try await cloud.centers[0].end(SIGKILL)
        try await fleet.set(["speed-limit": "80"])
        try await time("one center killed, until a new setting holds") { $0.node.settings["speed-limit"] == "80" }
        note("memory of one center with all nodes, peak", "\(cloud.centers[1].peakMebibytes) MiB")

        try await cloud.centers[1].end(SIGKILL)
        try await TimeSource.continuous.sleep(for: options.interval * 2)
        let attempts = traffic.connections
        try await cloud.startCenters()
        try await time("both killed and restarted, until connected") { $0.node.status.isConnected }
        let each = Double(traffic.connections - attempts) / Double(nodes.count)
        note("connections for each node meanwhile", String(format: "%.2f", each))
        guard each < 3 else { throw Broken("the nodes came back as a storm") }
        let after = try await fleet.status()
        guard after.history == before.history, after.stable == 2, after.settings == ["speed-limit": "80"] else {
            throw Broken("the restart lost something: \(after.history), \(after.settings)")
        }
    }

    /// Runs a quiet period with only syncs, reports and outages.
    private mutating func rest() async throws {
        let groups = [("both centers", cloud.centers), ("the control plane", cloud.members)]
        let span = max(.seconds(options.seconds) - (.now - began), options.interval * 2)
        let (cpu, before) = (groups.map { $1.reduce(0) { $0 + $1.cpuSeconds } }, traffic)
        try await TimeSource.continuous.sleep(for: span)
        for ((name, processes), cpu) in zip(groups, cpu) {
            let share = Int((processes.reduce(0) { $0 + $1.cpuSeconds } - cpu) / span.seconds * 100)
            let memory = processes.map { "\($0.peakMebibytes)" }.joined(separator: " + ")
            note("\(name), in \(text(span)) without updates", "\(share) % of a core; peak \(memory) MiB")
        }
        let (now, scale) = (traffic, 60 / span.seconds / Double(nodes.count))
        let outcomes = Int(Double(SimulatedNode.outcomesPerRound) * 30 / options.interval.seconds)
        note(
            "a node's traffic in a minute of that, with \(outcomes) reports",
            "\(Int(Double(now.sent - before.sent) * scale)) bytes up, \(Int(Double(now.received - before.received) * scale)) down"
        )
        note("traffic of the whole run", "\(now.sent / 1024) KiB up, \(now.received / 1024) KiB down")
    }

    private mutating func audit() async throws {
        _ = try await times("the queues to empty", among: nodes) { $0.node.status.queued == 0 }
        let made = nodes.reduce(0) { $0 + $1.reported.withLock { $0 } }
        let arrived = try await fleet.status().reports
        guard arrived == made else { throw Broken("\(made) reports were made, and \(arrived) arrived") }
        var (last, page) = ([UInt64: Int](), try await fleet.reports())
        while !page.reports.isEmpty {
            for report in page.reports {
                guard
                    last.updateValue(report.sequence, forKey: report.stream) ?? report.sequence - 1 == report.sequence
                        - 1
                else { throw Broken("report \(report.sequence) of \(report.device) is doubled or out of order") }
            }
            page = try await fleet.reports(after: page.cursor)
        }
        guard nodes.allSatisfy({ $0.node.status.model == 2 }) else {
            throw Broken("not all nodes run the stable model")
        }
        note("reports", "\(made) made, each arrived once")
    }
}
