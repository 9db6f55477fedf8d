import ApusAgreement

/// A simulated run as a sequence diagram: a line down for each node, and a row for each event.
struct RunDiagram {
    private static let marginWidth = 6
    private static let columnWidth = 6
    private static let textWidth = 100

    private let run: SimulatedRun
    private let peers: [Peer]
    private let entries: [SimulatedRun.Entry]

    /// - Parameter showsRepeats: false omits a message if the same one has taken the same path since the last incident.
    init(_ run: SimulatedRun, showsRepeats: Bool) {
        self.run = run
        peers = run.nodes.map(\.peer)
        var seen: Set<SimulatedRun.Event> = []
        entries = run.trace.filter { entry in
            if case .incident = entry.event { seen = [] }
            guard !showsRepeats, case .message(let from, let to, let kind, let text, let isCopy, var fate) = entry.event
            else { return true }
            if case .arrived = fate { fate = .underWay }
            return seen.insert(.message(from: from, to: to, kind: kind, text: text, isCopy: isCopy, fate: fate))
                .inserted
        }
    }

    func text(ending: [String]) -> String {
        var lines = ["tick  " + peers.map { Self.padded($0.description, to: Self.columnWidth) }.joined()]
        var down: Set<Peer> = []
        var tick: Int?
        for entry in entries {
            if case .incident(.crash(let peer)) = entry.event { down.insert(peer) }
            if case .incident(.restart(let peer)) = entry.event { down.remove(peer) }
            let number = entry.tick == tick ? "" : "\(entry.tick)"
            tick = entry.tick
            let margin = String(repeating: " ", count: max(Self.marginWidth - 2 - number.count, 0)) + number
            lines.append(
                Self.padded(margin, to: Self.marginWidth) + picture(of: entry.event, down: down) + caption(of: entry))
        }
        lines += [""] + summary + ending.flatMap { [""] + $0.wrapped(to: Self.textWidth) }
        return lines.map { String($0.reversed().drop { $0 == " " }.reversed()) }.joined(separator: "\n")
    }

    func mermaid(ending: [String]) -> String {
        var lines = peers.map { "participant \($0)" }
        for entry in entries {
            // Mermaid ends a statement at a semicolon, and takes # for an entity and < for a tag.
            let text =
                "t\(entry.tick) "
                + caption(of: entry).map { "#;<".contains($0) ? "#\($0.asciiValue ?? 0);" : "\($0)" }.joined()
            if case .message(let from, let to, _, _, _, let fate) = entry.event {
                lines.append("\(from)\(fate.isFailure ? "-x" : "->>")\(to): \(text)")
            } else {
                let span = mark(of: entry.event)?.peer.description ?? "\(peers[0]),\(peers[peers.count - 1])"
                lines.append("Note over \(span): \(text)")
            }
        }
        lines += (summary + ending.flatMap { $0.wrapped(to: Self.textWidth) }).map { "%% \($0)" }
        return (["sequenceDiagram"] + lines.map { "    \($0)" }).joined(separator: "\n")
    }

    private var summary: [String] {
        let hidden = run.trace.count - entries.count
        let repeats = hidden == 0 ? "" : " (repeated messages left out: \(hidden); --all draws them)"
        return ["At tick \(run.lastTick)\(repeats):"]
            + run.nodes.map { node in
                let values = node.decisions.map(\.value).joined(separator: ", ")
                let decided = values.isEmpty ? nil : "decided \(values)"
                let state = node.situation.map { node.isWaiting || decided == nil ? $0 : nil } ?? "is down"
                return "  \(node.peer) " + [decided, state].compactMap { $0 }.joined(separator: "; ")
            }
    }

    private func picture(of event: SimulatedRun.Event, down: Set<Peer>) -> String {
        func column(_ peer: Peer) -> Int { (peers.firstIndex(of: peer) ?? 0) * Self.columnWidth }
        var cells = [Character](repeating: " ", count: peers.count * Self.columnWidth - 2)
        for peer in peers where !down.contains(peer) { cells[column(peer)] = "│" }
        if case .message(let from, let to, _, _, _, let fate) = event {
            let (start, direction) = (column(from), column(from) < column(to) ? 1 : -1)
            let tip = column(to) - direction
            for position in min(start, tip)...max(start, tip) { cells[position] = "─" }
            cells[start] = direction > 0 ? "├" : "┤"
            cells[tip] = fate.isFailure ? "x" : direction > 0 ? ">" : "<"
        } else if let (peer, symbol) = mark(of: event) {
            cells[column(peer)] = symbol
        } else {
            for position in 0...(peers.count - 1) * Self.columnWidth { cells[position] = "═" }
        }
        return String(cells)
    }

    /// Returns nil for an event that does not belong to a single node.
    private func mark(of event: SimulatedRun.Event) -> (peer: Peer, symbol: Character)? {
        switch event {
        case .wrote(let peer, _): (peer, "□")
        case .noted(let peer, _): (peer, "·")
        case .decided(let peer, _): (peer, "●")
        case .incident(.crash(let peer)): (peer, "X")
        case .incident(.restart(let peer)): (peer, "┬")
        case .message, .incident(.partition), .incident(.heal), .calm: nil
        }
    }

    private func caption(of entry: SimulatedRun.Entry) -> String {
        switch entry.event {
        case .message(_, let to, _, let text, let isCopy, let fate):
            let end: String? =
                switch fate {
                case .arrived(let tick): tick > entry.tick + 1 ? "arrives at \(tick)" : nil
                case .underWay: "under way"
                case .lost: "lost"
                case .cutOff: "cut off"
                case .receiverDown: "finds \(to) down"
                }
            let remarks = [isCopy ? "duplicate" : nil, end].compactMap { $0 }.joined(separator: ", ")
            return remarks.isEmpty ? text : "\(text) (\(remarks))"
        case .wrote(let peer, let record): return "\(peer) writes to disk: \(record)"
        case .noted(let peer, let note): return "\(peer) \(note)"
        case .decided(let peer, let decision):
            return
                "\(peer) decides \(decision.slot == 0 ? "" : "#\(decision.slot) ")\(decision.value): \(decision.reason)"
        case .incident(.crash(let peer)): return "\(peer) crashes"
        case .incident(.restart(let peer)): return "\(peer) restarts from its disk"
        case .incident(.partition(let groups)):
            return "the network splits: \(groups.map(\.listed).joined(separator: " | "))"
        case .incident(.heal): return "the network heals"
        case .calm: return "the faults end"
        }
    }

    private static func padded(_ text: String, to width: Int) -> String {
        text + String(repeating: " ", count: max(width - text.count, 0))
    }
}

extension SimulatedRun.Fate {
    fileprivate var isFailure: Bool { [.lost, .cutOff, .receiverDown].contains(self) }
}
