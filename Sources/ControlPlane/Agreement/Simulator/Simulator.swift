import ApusPrimitives

/// Nodes, their disks and the network between them, in one value. In each tick the faults come first, then the nodes' own
/// ticks, then the messages that are due.
struct Simulator<Message: AgreementMessage, Record: Sendable & CustomStringConvertible> {
    typealias Node = any AgreementNode<Message, Record>

    struct Flight {
        let from: Peer
        let to: Peer
        let message: Message
        /// Its index in the trace.
        let entry: Int
        let isCopy: Bool
    }

    let peers: [Peer]
    let makeNode: (Peer, [Record], SeededRandom) -> Node
    let isDone: (Peer, [String]) -> Bool
    let objection: (Peer, Decision, [Peer: [Record]]) -> String?
    var faults: Faults
    var random: SeededRandom

    var now = 0
    var trace: [SimulatedRun.Entry] = []
    var nodes: [Peer: Node] = [:]
    var disks: [Peer: [Record]] = [:]
    var startTicks: [Peer: Int] = [:]
    /// The messages in flight, by the tick of their arrival.
    var flights: [Int: [Flight]] = [:]
    /// Empty unless the network is partitioned.
    var groups: [[Peer]] = []
    /// Sender, receiver and kind of the messages whose predecessor was lost.
    var justLost: Set<[String]> = []
    var isPerilous: [String: Bool] = [:]
    /// The recoveries from random faults, by tick.
    var repairs: [Int: [Faults.Incident]] = [:]
    /// The number of matching messages so far, by index in the script.
    var counts: [Int: Int] = [:]
    var happened: Set<Int> = []

    var decisions: [Peer: [Decision]] = [:]
    var decidedSinceStart: [Peer: [String]] = [:]
    var firstDecisions: [Int: (peer: Peer, value: String)] = [:]
    var violation: String?

    mutating func run(through lastTick: Int) -> SimulatedRun {
        var lastFault = faults.calmTick ?? 0
        for case (_, .tick(let tick)) in faults.script { lastFault = max(lastFault, tick) }
        var settledTicks = 0
        begin()
        while now < lastTick {
            settledTicks = peers.contains(where: isWaiting) || !repairs.isEmpty ? 0 : settledTicks + 1
            // With heartbeats, there may always be messages in flight.
            if now >= lastFault, settledTicks > (flights.isEmpty ? 0 : Timing.timeout) { break }
            now += 1
            causeTimedFaults()
            for peer in peers where startTicks[peer] != now { step(peer) { $0.tick() } }
            for flight in flights.removeValue(forKey: now) ?? [] { deliver(flight) }
        }
        let ends = peers.map {
            SimulatedRun.Node(
                peer: $0, decisions: decisions[$0, default: []], situation: nodes[$0]?.situation,
                isWaiting: isWaiting($0))
        }
        return SimulatedRun(
            trace: trace, nodes: ends, lastTick: now, violation: violation,
            missedIncidents: faults.script.indices.filter { !happened.contains($0) })
    }

    private mutating func begin() {
        for peer in peers { nodes[peer] = makeNode(peer, [], random.split()) }
        causeTimedFaults()
        for peer in peers where startTicks[peer] == nil { step(peer) { $0.start() } }
    }

    private func isWaiting(_ peer: Peer) -> Bool {
        nodes[peer] != nil && !isDone(peer, decidedSinceStart[peer, default: []])
    }

    mutating func record(_ event: SimulatedRun.Event) {
        trace.append(SimulatedRun.Entry(tick: now, event: event))
    }

    /// Gives a node an input and carries out its effects in their order, up to a crash.
    mutating func step(_ peer: Peer, _ input: (inout Node) -> Effects<Message, Record>) {
        guard var node = nodes.removeValue(forKey: peer) else { return }
        let effects = input(&node)
        nodes[peer] = node
        let actions = effects.records.count + effects.messages.count
        let crashes = actions > 0 && happens(crashPercent(sending: effects.messages.first?.message.kind))
        let crashPoint = crashes ? Int.random(in: 0...actions, using: &random) : nil
        for note in effects.notes { record(.noted(peer, note)) }
        for written in effects.records.prefix(crashPoint ?? .max) {
            disks[peer, default: []].append(written)
            record(.wrote(peer, written.description))
        }
        let sent = (crashPoint ?? actions) - effects.records.count
        if sent >= 0 {
            for decision in effects.decisions { check(decision, of: peer) }
            for (receiver, message) in effects.messages.prefix(sent) where nodes[peer] != nil {
                send(message, from: peer, to: receiver)
            }
        }
        if crashPoint != nil { crashByChance(peer) }
    }

    private mutating func check(_ decision: Decision, of peer: Peer) {
        decidedSinceStart[peer, default: []].append(decision.value)
        guard !decisions[peer, default: []].contains(where: { ($0.slot, $0.value) == (decision.slot, decision.value) })
        else { return }
        decisions[peer, default: []].append(decision)
        record(.decided(peer, decision))
        guard violation == nil else { return }
        let first = firstDecisions[decision.slot] ?? (peer: peer, value: decision.value)
        firstDecisions[decision.slot] = first
        let slotText = decision.slot == 0 ? "" : " in slot \(decision.slot)"
        if first.value != decision.value {
            violation = "\(first.peer) decided \(first.value)\(slotText), and \(peer) decided \(decision.value)"
        } else if let objection = objection(peer, decision, disks) {
            violation = "\(peer) decided \(decision.value)\(slotText), but \(objection)"
        }
    }
}
