import ApusAgreement
import ArgumentParser

struct ScriptLine {
    let flag: String
    let incident: Faults.Incident
    let moment: Faults.Moment

    var reasonForNoEffect: String {
        switch (incident, moment) {
        case (.restart(let peer), _): "\(peer) was not down then, or the run was stopped earlier"
        case (.heal, _): "there was no partition then, or the run was stopped earlier"
        case (.crash(let peer), .tick): "\(peer) was down already, or the run was stopped earlier"
        case (.crash(let peer), _): "\(peer) never sent or received that message"
        case (.partition, .tick): "the run was stopped earlier"
        case (.partition, _): "that message was never sent"
        }
    }
}

// These methods parse flags, and throw `ValidationError`.
extension Lesson {
    func crash(_ text: String) throws -> ScriptLine {
        let flag = "--crash \(text)"
        let (name, moment) = try split(text, in: flag)
        return ScriptLine(
            flag: flag, incident: .crash(try cluster.peers.named(name, in: flag)), moment: moment ?? .tick(0))
    }

    /// - Parameter crashes: nil when any node may crash.
    func restart(_ text: String, after crashes: [ScriptLine]?) throws -> ScriptLine {
        let flag = "--restart \(text)"
        let (name, moment) = try split(text, in: flag)
        let peer = try cluster.peers.named(name, in: flag)
        guard let moment, case .tick = moment else {
            throw ValidationError("\(flag): expected a tick, as in \(peer)@40")
        }
        guard crashes?.contains(where: { $0.incident == .crash(peer) }) ?? true else {
            throw ValidationError("\(flag): \(peer) never crashes; add --crash \(peer)@<when>")
        }
        return ScriptLine(flag: flag, incident: .restart(peer), moment: moment)
    }

    func partition(_ text: String) throws -> ScriptLine {
        let flag = "--partition \(text)"
        let (names, moment) = try split(text, in: flag)
        let groups = try names.parts(by: "/").map {
            try $0.parts(by: ",").map { try cluster.peers.named($0, in: flag) }
        }
        if let twice = cluster.peers.first(where: { peer in groups.joined().count { $0 == peer } > 1 }) {
            throw ValidationError("\(flag): \(twice) is named twice")
        }
        guard groups[0].count < cluster.peers.count else {
            throw ValidationError("\(flag): all nodes are in one group; leave some out, or separate groups with /")
        }
        return ScriptLine(flag: flag, incident: .partition(groups), moment: moment ?? .tick(0))
    }

    func loss(_ text: String) throws -> (kind: String, to: Peer?) {
        let (flag, parts) = ("--lose \(text)", text.parts(by: ":"))
        guard parts.count <= 2 else { throw ValidationError("\(flag): expected <message> or <message>:<node>") }
        return try (kind(parts[0], in: flag), parts.count == 2 ? cluster.peers.named(parts[1], in: flag) : nil)
    }

    private func split(_ text: String, in flag: String) throws -> (String, Faults.Moment?) {
        guard let at = text.firstIndex(of: "@") else { return (text, nil) }
        return (String(text[..<at]), try moment(String(text[at...].dropFirst()), in: flag))
    }

    private func moment(_ text: String, in flag: String) throws -> Faults.Moment {
        if let tick = Int(text), (0...LearnOptions.maxTick).contains(tick) { return .tick(tick) }
        let parts = text.parts(by: ":")
        guard (2...3).contains(parts.count), ["before", "after"].contains(parts[0]) else {
            throw ValidationError(
                "\(flag): after the @, expected a tick from 0 to \(LearnOptions.maxTick), before:<message> or after:<message>"
            )
        }
        guard let number = parts.count == 3 ? Int(parts[2]) : 1, number >= 1 else {
            throw ValidationError("\(flag): messages are counted from 1, and '\(parts[2])' is no such number")
        }
        let kind = try kind(parts[1], in: flag)
        return parts[0] == "before" ? .before(kind, number: number) : .after(kind, number: number)
    }

    private func kind(_ text: String, in flag: String) throws -> String {
        guard kinds.contains(text) else {
            throw ValidationError("\(flag): there is no message '\(text)'; there are \(kinds.joined(separator: ", "))")
        }
        return text
    }
}

extension [Peer] {
    func named(_ name: String, in flag: String, as role: String = "node") throws -> Peer {
        guard contains(Peer(name)) else {
            throw ValidationError("\(flag): there is no \(role) '\(name)'; there are \(listed)")
        }
        return Peer(name)
    }
}

extension String {
    fileprivate func parts(by separator: Character) -> [String] {
        split(separator: separator, omittingEmptySubsequences: false).map(String.init)
    }
}
