import ApusPrimitives
import ApusRaft

/// Simulates a cluster, its clients and its faults in one thread. The same seed and plan give the same events in
/// every process.
///
/// A safety phase injects the faults of the plan. A liveness phase without faults follows, in which the cluster must
/// converge and respond to every client. `InvariantChecker` runs after every step.
package final class Simulation {
    enum Event {
        case tick(Int, life: Int)
        case deliver(Int)
        case drain(Int, life: Int)
        case diskDone(Int, life: Int)
        case apply(Int, life: Int)
        case chunk(Int, life: Int, slot: Int)
        case snapshotWritten(Int, life: Int)
        case restart(Int)
        case begin(client: Int)
        case request(client: Int, attempt: Int, node: Int)
        case response(client: Int, sequence: UInt32, output: UInt64, node: Int)
        case rejected(client: Int, attempt: Int, leader: Int?)
        case timeout(client: Int, attempt: Int)
        case fault(FaultKind)
        case mend(slot: Int)
        case campaign(Int)
        case roomAgain(Int, life: Int)
        case probe(Int, life: Int)
        case endOfFaults
        case checkConvergence
    }

    enum FaultKind: UInt64 {
        case partition, crash, fullDisk, jump, memberChange, transfer, load, coup
    }

    let seed: UInt64
    var plan: FaultPlan
    var now: UInt64 = 0
    var queue = EventQueue<Event>()
    var nodes: [SimulatedNode] = []
    var network: SimulatedNetwork
    var checker: InvariantChecker
    var clients: [SimulatedClient]
    var history: [Operation] = []
    /// The numbers of the writes that some state machine has applied. Each identifies one operation.
    var happened: Set<UInt64> = []
    var fingerprint = Fingerprint()
    var statistics = Statistics()
    var hasConverged = false
    var isHealed = false

    var messages = Slots<Message>()
    var chunkRequests = Slots<Ready.ChunkRequest>()
    var cuts = Slots<[Int]>()
    var nextRead: UInt64 = 0
    var nextLoad: UInt32 = 0

    // One generator for each part, so that a fault that is left out does not change what the others draw.
    var nodeRandom: SeededRandom
    var diskRandom: SeededRandom
    var crashRandom: SeededRandom
    var clientRandom: SeededRandom
    var faultRandom: SeededRandom
    var clockRandom: SeededRandom

    private let keepsTranscript: Bool
    private var transcript: [String] = []

    init(seed: UInt64, plan: FaultPlan, transcript: Bool) {
        self.seed = seed
        self.plan = plan
        keepsTranscript = transcript
        var random = SeededRandom(seed: seed)
        network = SimulatedNetwork(plan: plan, random: random.split())
        nodeRandom = random.split()
        diskRandom = random.split()
        crashRandom = random.split()
        clientRandom = random.split()
        faultRandom = random.split()
        clockRandom = random.split()
        let ids = (1...plan.voters + plan.learners).map { NodeID(UInt64($0)) }
        let first = Configuration(voters: ids.prefix(plan.voters), learners: ids.dropFirst(plan.voters))
        checker = InvariantChecker(first: first)
        clients = Array(repeating: SimulatedClient(), count: plan.clients)
        for _ in ids { addNode(first: first) }
    }

    /// Runs `seed` under `plan` from beginning to end.
    package static func run(seed: UInt64, plan: FaultPlan, transcript: Bool = false) -> SimulationResult {
        let simulation = Simulation(seed: seed, plan: plan, transcript: transcript)
        var broken: Broken?
        do {
            try simulation.run()
        } catch {
            broken = error
            simulation.note(nil, "BROKEN \(error)")
        }
        return SimulationResult(
            seed: seed, broken: broken, fingerprint: simulation.fingerprint.value, statistics: simulation.statistics,
            transcript: simulation.transcript)
    }

    package static func run(seed: UInt64) -> SimulationResult {
        run(seed: seed, plan: FaultPlan(seed: seed))
    }

    private func run() throws(Broken) {
        note(nil, "seed \(seed): \(checker.configurations[0].configuration.text)")
        for node in nodes { try start(node) }
        for client in clients.indices { schedule(.begin(client: client), after: clientRandom.below(50_000)) }
        scheduleFaults()
        schedule(.endOfFaults, after: plan.safetyTime)
        while !hasConverged, let (time, event) = queue.next() {
            now = time
            statistics.events += 1
            if now > plan.safetyTime + plan.livenessTime { throw Broken(.liveness, livenessFailure()) }
            fingerprint.mix(now)
            try handle(event)
        }
        statistics.virtualTime = now
        try checkHistory()
    }

    private func handle(_ event: Event) throws(Broken) {
        switch event {
        case .tick(let index, let life): try tick(nodes[index], life)
        case .deliver(let slot): try deliver(messages.take(slot))
        case .drain(let index, let life):
            guard nodes[index].life == life else { return }
            nodes[index].hasDrainScheduled = false
            try drain(nodes[index])
        case .diskDone(let index, let life): try diskDone(nodes[index], life)
        case .apply(let index, let life): try apply(nodes[index], life)
        case .chunk(let index, let life, let slot): try readChunk(nodes[index], life, chunkRequests.take(slot))
        case .snapshotWritten(let index, let life): try snapshotWritten(nodes[index], life)
        case .restart(let index): try restart(nodes[index])
        case .begin(let client): begin(client)
        case .request(let client, let attempt, let index): try request(client, attempt, nodes[index])
        case .response(let client, let sequence, let output, let index):
            handleResponse(client, sequence, output, by: index)
        case .rejected(let client, let attempt, let leader): handleRejection(client, attempt, leader)
        case .timeout(let client, let attempt): timedOut(client, attempt)
        case .fault(let fault): try cause(fault)
        case .mend(let slot): try mend(cuts.take(slot))
        case .campaign(let index): try campaign(nodes[index])
        case .roomAgain(let index, let life): try roomAgain(nodes[index], life)
        case .probe(let index, let life): try probe(nodes[index], life)
        case .endOfFaults: try heal()
        case .checkConvergence: try checkConvergence()
        }
    }

    func schedule(_ event: Event, after delay: UInt64) {
        queue.schedule(event, at: now + delay)
    }

    /// Adds a line to the transcript. The text is only built if the transcript is kept.
    func note(_ node: SimulatedNode?, _ text: @autoclosure () -> String) {
        guard keepsTranscript else { return }
        let time = Virtual.text(now)
        let padding = String(repeating: " ", count: max(0, 13 - time.count))
        transcript.append("\(padding)\(time)  \(node.map { "n\($0.id)" } ?? "--")  \(text())")
    }

    private func checkHistory() throws(Broken) {
        statistics.operations = history.count
        // An operation that has no response and was never applied did not happen, so a read that saw it is a violation.
        let seen = history.filter { operation in
            switch operation.input {
            case .read: operation.output != nil
            case .write(let value), .mix(let value): operation.output != nil || happened.contains(value)
            }
        }
        switch LinearizabilityChecker(stepLimit: 200_000).check(seen) {
        case .linearizable: return
        case .unknown: statistics.unknownHistories += 1
        case .violated(let key, let operation):
            for operation in history where operation.key == key { note(nil, "history  \(operation)") }
            throw Broken(.linearizable, "no order of operations explains: \(operation)")
        }
    }
}
