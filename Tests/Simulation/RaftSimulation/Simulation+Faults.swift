import ApusPrimitives
import ApusRaft

/// Injects the faults of the plan, until the liveness phase.
extension Simulation {
    func scheduleFaults() {
        let faults: [(FaultKind, UInt64?)] = [
            (.partition, plan.cutEvery), (.crash, plan.crashEvery), (.fullDisk, plan.fullEvery),
            (.jump, plan.jumpEvery),
            (.memberChange, plan.memberChangeEvery), (.transfer, plan.transferEvery), (.load, plan.loadEvery),
            (.coup, plan.coupEvery),
        ]
        for case (let fault, let mean?) in faults { scheduleFault(fault, mean) }
    }

    private func scheduleFault(_ fault: FaultKind, _ mean: UInt64) {
        schedule(.fault(fault), after: 1 + faultRandom.below(2 * mean))
    }

    func cause(_ fault: FaultKind) throws(Broken) {
        guard !isHealed else { return }
        fingerprint.mix(fault.rawValue)
        switch fault {
        case .partition: partition()
        case .crash: try crash()
        case .fullDisk: try fill(nodes[faultRandom.below(nodes.count)])
        case .jump: try jump(nodes[faultRandom.below(nodes.count)])
        case .memberChange: try changeMembers()
        case .transfer: try transfer()
        case .coup: try overthrow()
        case .load:
            // Include partitioned leaders, whose new entries will conflict with those of other nodes.
            let leader = faultRandom.oneIn(2) ? faultRandom.pick(nodes.filter(\.isLeader)) : nil
            try load(leader ?? nodes[faultRandom.below(nodes.count)])
        }
        let mean =
            switch fault {
            case .partition: plan.cutEvery
            case .crash: plan.crashEvery
            case .fullDisk: plan.fullEvery
            case .jump: plan.jumpEvery
            case .memberChange: plan.memberChangeEvery
            case .transfer: plan.transferEvery
            case .load: plan.loadEvery
            case .coup: plan.coupEvery
            }
        if let mean { scheduleFault(fault, mean) }
    }

    private func partition() {
        let links = network.drawPartition(nodes: nodes.count, leader: currentLeader?.index)
        guard !links.isEmpty else { return }
        note(nil, "\(links.count) links are cut")
        network.partition(links)
        schedule(.mend(slot: cuts.put(links)), after: 1 + faultRandom.below(2 * plan.cutTime))
    }

    /// Repairs the links. Some transports report the lost connection, at the latest when it comes back.
    func mend(_ links: [Int]) throws(Broken) {
        network.mend(links)
        guard faultRandom.oneIn(2) else { return }
        for link in links {
            let (from, to) = network.ends(of: link)
            guard nodes[from].isUp else { continue }
            nodes[from].raft?.peerUnreachable(nodes[to].id)
            try settle(nodes[from])
        }
    }

    /// Crashes one node, or occasionally several together, as in a power failure.
    private func crash() throws(Broken) {
        guard faultRandom.oneIn(8) else { return try crash(nodes[faultRandom.below(nodes.count)]) }
        for node in nodes where !faultRandom.oneIn(4) { try crash(node) }
    }

    private func fill(_ node: SimulatedNode) throws(Broken) {
        guard node.isUp else { return }
        note(node, "has no room on its disk")
        // The pending write either fits into the reserved space, or waits for free space.
        node.isBlocked = faultRandom.oneIn(3)
        node.raft?.storageBecame(writable: false)
        schedule(.roomAgain(node.index, life: node.life), after: 1 + faultRandom.below(2 * plan.fullTime))
        try settle(node)
    }

    /// Delivers many ticks in a burst, as after a process pause or a clock change.
    private func jump(_ node: SimulatedNode) throws(Broken) {
        guard node.isUp else { return }
        let ticks = faultRandom.number(2...40)
        note(node, "has a clock that jumps \(ticks) ticks")
        for _ in 0..<ticks {
            node.raft?.tick()
            if faultRandom.oneIn(4) { try settle(node) }
            if !node.isUp { return }
        }
        try settle(node)
    }

    private func load(_ node: SimulatedNode) throws(Broken) {
        guard node.isUp else { return }
        var commands: [Bytes] = []
        for _ in 0..<faultRandom.number(1...10) {
            nextLoad += 1
            let command = Command(client: Command.load, sequence: nextLoad, key: 0, input: .read)
            commands.append(command.encoded(padding: faultRandom.below(100)))
        }
        do {
            _ = try node.raft?.propose(commands)
        } catch {
            note(node, "rejects load: \(error)")
        }
        try settle(node)
    }

    /// The leader of the latest term.
    var currentLeader: SimulatedNode? {
        nodes.filter(\.isLeader).max { $0.seenTerm < $1.seenTerm }
    }

    private func transfer() throws(Broken) {
        if faultRandom.oneIn(4) { return try campaign(nodes[faultRandom.below(nodes.count)]) }
        guard let leader = currentLeader, let target = faultRandom.pick(leader.configuration?.voters ?? []) else {
            return
        }
        do {
            try leader.raft?.transferLeadership(to: target)
            statistics.transfers += 1
            note(leader, "hands over to \(target)")
        } catch {
            note(leader, "does not hand over to \(target): \(error)")
        }
        try settle(leader)
    }

    func campaign(_ node: SimulatedNode) throws(Broken) {
        guard node.isUp else { return }
        note(node, "is asked to campaign")
        node.raft?.campaign()
        try settle(node)
    }

    /// Drops or delays the leader's input for a while. Meanwhile it transfers leadership, or another node campaigns, or
    /// all others restart and campaign. A leader that trusted its old lease would still serve reads.
    private func overthrow() throws(Broken) {
        guard let leader = currentLeader else { return }
        note(leader, "is overthrown")
        let links = network.links(to: leader.index, nodes: nodes.count)
        let time: UInt64 = 20_000 + faultRandom.below(150_000)
        if faultRandom.oneIn(2) {
            network.partition(links)
            schedule(.mend(slot: cuts.put(links)), after: time)
        } else {
            network.hold(links, until: now + time)
        }
        switch faultRandom.below(3) {
        case 0:
            try transfer()
            return
        case 1:
            for node in nodes where node !== leader && node.isUp {
                try crash(node)
                schedule(.restart(node.index), after: 500 + faultRandom.below(3_000))
            }
        default: break
        }
        for _ in 0..<2 { schedule(.campaign(faultRandom.below(nodes.count)), after: faultRandom.below(30_000)) }
    }

    // MARK: Members

    private func changeMembers() throws(Broken) {
        guard let leader = currentLeader else { return }
        // First process the pending `Ready`, which belongs to the old configuration.
        try drain(leader)
        guard leader.isLeader, let configuration = leader.configuration else { return }
        for _ in 0..<(faultRandom.oneIn(4) ? 2 : 1) {
            let change =
                configuration.isJoint && faultRandom.oneIn(2) ? .leaveJoint : try drawChange(configuration)
            do {
                _ = try leader.raft?.propose(change)
                statistics.memberChanges += 1
                note(leader, "is asked for \(change.text)")
            } catch {
                note(leader, "rejects \(change.text): \(error)")
            }
        }
        try settle(leader)
        try retire(leader)
    }

    private func drawChange(_ configuration: Configuration) throws(Broken) -> ConfigurationChange {
        let members = nodes.filter { configuration.contains($0.id) }
        var steps: [ConfigurationChange.Step] = []
        for _ in 0..<[1, 1, 1, 2, 2, 3][faultRandom.below(6)] {
            switch faultRandom.below(8) {
            case 0...2: if let id = try newcomer(configuration) { steps.append(.addVoter(id)) }
            case 3: if let id = try newcomer(configuration) { steps.append(.addLearner(id)) }
            case 4: if let id = faultRandom.pick(configuration.learners) { steps.append(.addVoter(id)) }
            case 5: if let id = faultRandom.pick(configuration.voters) { steps.append(.addLearner(id)) }
            default:
                // The more members there are, the more likely a removal is.
                if members.count > faultRandom.number(1...6), let node = faultRandom.pick(members) {
                    steps.append(.remove(node.id))
                }
            }
        }
        return ConfigurationChange(steps, leaving: faultRandom.oneIn(4) ? .explicit : .automatic)
    }

    /// Returns a non-member to add: a fresh node, or a former member with its old disk.
    private func newcomer(_ configuration: Configuration) throws(Broken) -> NodeID? {
        guard configuration.voters.count + configuration.learners.count < 7 else { return nil }
        if nodes.count < FaultPlan.maximumNodes, faultRandom.oneIn(2) {
            let node = addNode(first: nil)
            try start(node)
            return node.id
        }
        guard let node = faultRandom.pick(nodes.filter { !configuration.contains($0.id) }) else { return nil }
        node.isRetired = false
        try restart(node)
        return node.id
    }

    /// Eventually shuts down the removed members, as an operator would.
    private func retire(_ leader: SimulatedNode) throws(Broken) {
        guard let last = leader.configurations.last, last.index <= leader.seenCommit, faultRandom.oneIn(2) else {
            return
        }
        for node in nodes where node.isUp && !last.configuration.contains(node.id) && faultRandom.oneIn(3) {
            try retire(node, because: last.configuration)
        }
    }

    func retire(_ node: SimulatedNode, because configuration: Configuration) throws(Broken) {
        note(node, "is turned off: \(configuration.text)")
        try guarded(node) { () throws(Broken) in try node.disk.crash(&crashRandom, tears: plan.tearsWrites) }
        node.forget()
        node.isRetired = true
    }
}
