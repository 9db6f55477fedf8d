import ApusAgreement
import ArgumentParser

struct LearnOptions: ParsableArguments {
    static let maxTick = 10_000

    @Option(help: "The number of participants, acceptors or replicas: 1 to 9.") var nodes = 3
    @Option(
        help: ArgumentHelp(
            "Crash a node; it keeps its disk.",
            discussion: """
                <when> is a tick (0 if left out), or before:<message> or after:<message>, the first of its kind that the \
                node sends or receives; after:<message>:2 is the second.
                """, valueName: "node@when"))
    var crash: [String] = []
    @Option(help: ArgumentHelp("Restart a node that has crashed.", valueName: "node@tick")) var restart: [String] = []
    @Option(
        help: ArgumentHelp(
            "Split the network.",
            discussion:
                "c,p1 partitions these two from the rest; c/p1 makes three groups. <when> counts the messages of all nodes.",
            valueName: "groups@when"))
    var partition: [String] = []
    @Option(help: ArgumentHelp("End the partition.", valueName: "tick")) var heal: [Int] = []
    @Option(
        help: ArgumentHelp("Lose the first message of a kind, or the first to a node.", valueName: "message[:node]"))
    var lose: [String] = []
    @Option(help: ArgumentHelp("Lose messages with this probability.", valueName: "percent")) var loss: Int?
    @Option(help: ArgumentHelp("Deliver messages twice with this probability.", valueName: "percent")) var duplicate:
        Int?
    @Option(help: ArgumentHelp("Messages take up to this long, and overtake each other: 1 to 100.", valueName: "ticks"))
    var delay: Int?
    @Flag(help: "Draw a mix of all faults from the seed, and end them after a while.") var chaos = false
    @Flag(help: "Keep partitions, and losses and delays that look like one, out of --chaos.") var noPartitions = false
    @Option(help: "The same seed gives the same run.") var seed: UInt64 = 1
    @Option(help: "Stop at this tick. By default a run continues until it finishes or stalls.") var ticks: Int?
    @Flag(help: "Also draw the messages that repeat an earlier one.") var all = false
    @Flag(help: "Print a Mermaid sequence diagram.") var mermaid = false

    func validate() throws {
        try require(nodes, in: 1...9, "--nodes")
        try require(loss, in: 0...100, "--loss")
        try require(duplicate, in: 0...100, "--duplicate")
        try require(delay, in: 1...100, "--delay")
        try require(ticks, in: 0...Self.maxTick, "--ticks")
        for tick in heal { try require(tick, in: 0...Self.maxTick, "--heal") }
        if chaos, (loss ?? duplicate ?? delay) != nil {
            throw ValidationError("--chaos draws --loss, --duplicate and --delay from the seed: leave them out")
        }
        if noPartitions, !chaos { throw ValidationError("--no-partitions needs --chaos") }
        if !heal.isEmpty, partition.isEmpty, !chaos { throw ValidationError("--heal needs a --partition") }
    }

    /// - Throws: `ValidationError` for a flag that does not fit the lesson.
    func faults(in lesson: Lesson) throws -> Faults {
        var faults = chaos ? Faults.random(seed: seed, partitions: !noPartitions) : Faults()
        faults.lossPercent = loss ?? faults.lossPercent
        faults.duplicatePercent = duplicate ?? faults.duplicatePercent
        faults.maxDelay = delay ?? faults.maxDelay
        faults.losses = try lose.map { try lesson.loss($0) }
        faults.script = try script(of: lesson).map { ($0.incident, $0.moment) }
        return faults
    }

    func text(of lesson: Lesson) throws -> String {
        let script = try script(of: lesson)
        let (run, verdict) = lesson.run(try faults(in: lesson), seed: seed, ticks: ticks)
        let diagram = RunDiagram(run, showsRepeats: all)
        let ending =
            verdict + run.missedIncidents.map { "\(script[$0].flag) had no effect: \(script[$0].reasonForNoEffect)." }
        return mermaid ? diagram.mermaid(ending: ending) : diagram.text(ending: ending)
    }

    private func script(of lesson: Lesson) throws -> [ScriptLine] {
        let crashes = try crash.map { try lesson.crash($0) }
        let restarts = try restart.map { try lesson.restart($0, after: chaos ? nil : crashes) }
        let healings = heal.map { ScriptLine(flag: "--heal \($0)", incident: .heal, moment: .tick($0)) }
        return try crashes + restarts + partition.map { try lesson.partition($0) } + healings
    }
}

extension ParsableArguments {
    func require(_ value: Int?, in range: ClosedRange<Int>, _ flag: String) throws {
        guard let value, !range.contains(value) else { return }
        throw ValidationError("\(flag) \(value): expected \(range.lowerBound) to \(range.upperBound)")
    }
}
