import ApusPrimitives

extension Simulator {
    mutating func happens(_ percent: Int) -> Bool {
        percent > 0 && Int.random(in: 0..<100, using: &random) < percent
    }

    private mutating func ticks(upTo limit: Int) -> Int {
        Int.random(in: 1...min(max(limit, 1), Int(Int32.max)), using: &random)
    }

    mutating func causeTimedFaults() {
        for incident in repairs.removeValue(forKey: now) ?? [] { cause(incident) }
        for (place, line) in faults.script.enumerated() where line.moment == .tick(now) {
            if cause(line.incident) { happened.insert(place) }
        }
        guard now == faults.calmTick else { return }
        var calm = Faults()
        (calm.script, calm.maxDelay) = (faults.script, min(faults.maxDelay, Timing.maxTimelyDelay))
        (faults, repairs) = (calm, [:])
        record(.calm)
        cause(.heal)
        for peer in peers { cause(.restart(peer)) }
    }

    mutating func crashPercent(sending kind: String?) -> Int {
        guard let kind, faults.perilousKindPercent > 0 else { return faults.crashPercent }
        let verdict = isPerilous[kind] ?? happens(faults.perilousKindPercent)
        isPerilous[kind] = verdict
        return verdict ? Faults.perilousCrashPercent : faults.crashPercent
    }

    mutating func crashByChance(_ peer: Peer) {
        guard cause(.crash(peer)), let limit = faults.maxDowntime else { return }
        let end = now + ticks(upTo: limit)
        repairs[end, default: []].append(.restart(peer))
    }

    /// - Returns: whether it changed anything.
    @discardableResult private mutating func cause(_ incident: Faults.Incident) -> Bool {
        switch incident {
        case .crash(let peer):
            guard nodes.removeValue(forKey: peer) != nil else { return false }
            decidedSinceStart[peer] = nil
        case .restart(let peer):
            guard nodes[peer] == nil, peers.contains(peer) else { return false }
            record(.incident(incident))
            (nodes[peer], startTicks[peer]) = (makeNode(peer, disks[peer, default: []], random.split()), now)
            step(peer) { $0.start() }
            return true
        case .partition(let named):
            let rest = peers.filter { peer in !named.contains { $0.contains(peer) } }
            groups = (named + [rest]).filter { !$0.isEmpty }
            record(.incident(.partition(groups)))
            return true
        case .heal:
            guard !groups.isEmpty else { return false }
            groups = []
        }
        record(.incident(incident))
        return true
    }

    /// Triggers the scripted incidents that are due before or after `peer` sends or receives a message.
    private mutating func pass(_ kind: String, at peer: Peer, isSender: Bool, isBefore: Bool) {
        for (place, line) in faults.script.enumerated() {
            let number: Int
            switch line.moment {
            case .before(kind, let wanted) where isBefore, .after(kind, let wanted) where !isBefore: number = wanted
            default: continue
            }
            let concerns = if case .crash(let victim) = line.incident { victim == peer } else { isSender }
            guard concerns else { continue }
            counts[place, default: 0] += 1
            if counts[place] == number, cause(line.incident) { happened.insert(place) }
        }
    }

    mutating func send(_ message: Message, from sender: Peer, to receiver: Peer) {
        pass(message.kind, at: sender, isSender: true, isBefore: true)
        guard nodes[sender] != nil else { return }
        if groups.isEmpty, peers.count > 1, happens(faults.partitionPercent) { split() }
        let fate = fate(of: message.kind, from: sender, to: receiver)
        for isCopy in fate == .underWay && happens(faults.duplicatePercent) ? [false, true] : [false] {
            let flight = Flight(from: sender, to: receiver, message: message, entry: trace.count, isCopy: isCopy)
            record(event(of: flight, fate))
            guard fate == .underWay else { continue }
            let limit = happens(faults.stragglerPercent) ? Faults.maxStragglerDelay : faults.maxDelay
            let arrival = now + ticks(upTo: limit) + max(faults.extraDelays[message.kind, default: 0], 0)
            flights[arrival, default: []].append(flight)
        }
        pass(message.kind, at: sender, isSender: true, isBefore: false)
    }

    mutating func deliver(_ flight: Flight) {
        if nodes[flight.to] != nil { pass(flight.message.kind, at: flight.to, isSender: false, isBefore: true) }
        let isUp = nodes[flight.to] != nil
        trace[flight.entry].event = event(of: flight, isUp ? .arrived(tick: now) : .receiverDown)
        guard isUp else { return }
        step(flight.to) { $0.receive(flight.message, from: flight.from) }
        pass(flight.message.kind, at: flight.to, isSender: false, isBefore: false)
    }

    private mutating func split() {
        let size = Int.random(in: 1..<peers.count, using: &random)
        cause(.partition([peers.shuffled(using: &random).prefix(size).sorted()]))
        let end = now + ticks(upTo: faults.maxPartitionTicks)
        repairs[end, default: []].append(.heal)
    }

    private mutating func fate(of kind: String, from sender: Peer, to receiver: Peer) -> SimulatedRun.Fate {
        if groups.contains(where: { $0.contains(sender) != $0.contains(receiver) }) { return .cutOff }
        if let position = faults.losses.firstIndex(where: { $0.kind == kind && ($0.to ?? receiver) == receiver }) {
            faults.losses.remove(at: position)
            return .lost
        }
        if faults.losesInARow { return happens(faults.lossPercent) ? .lost : .underWay }
        let link = [sender.description, receiver.description, kind]
        guard justLost.remove(link) == nil, happens(faults.lossPercent) else { return .underWay }
        justLost.insert(link)
        return .lost
    }

    private func event(of flight: Flight, _ fate: SimulatedRun.Fate) -> SimulatedRun.Event {
        .message(
            from: flight.from, to: flight.to, kind: flight.message.kind, text: flight.message.description,
            isCopy: flight.isCopy, fate: fate)
    }
}
