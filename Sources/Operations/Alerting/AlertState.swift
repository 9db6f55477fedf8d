import ApusPromQL

struct AlertState {
    /// The state that survives a restart. Silences have their own file.
    struct Saved: Codable, Sendable {
        let time: Int64
        /// The alerts of each rule, by the rule's entry in `keys`.
        let alerts: [String: [Alert]]
        let history: [Alert]
        let notices: NoticeMachine
    }

    /// After a longer downtime, pending alerts start over.
    static let maxOutageMilliseconds: Int64 = 3_600_000

    private(set) var groups: [GroupMachine]
    /// Resolved alerts, oldest first.
    private(set) var history: [Alert] = []
    var notices = NoticeMachine()
    var silences: SilenceList
    var deliveries: [String: DeliveryStatus] = [:]
    var isUnsaved = false
    /// Counts the replacements of `groups`, each of which invalidates earlier indices.
    private(set) var generation: Int = 0
    private var routing: AlertRouting

    init(_ rules: RuleSet, routing: AlertRouting, silences: SilenceList, saved: Saved?, at now: Int64) {
        (groups, self.routing, self.silences) = (rules.groups.map(GroupMachine.init), routing, silences)
        guard let saved else { return }
        var alerts = saved.alerts
        for (group, keys) in keys.enumerated() {
            for (rule, key) in keys.enumerated() {
                groups[group].rules[rule].alerts = (alerts.removeValue(forKey: key) ?? []).filter {
                    $0.state == .firing || now - saved.time <= Self.maxOutageMilliseconds
                }
            }
        }
        (history, notices) = (saved.history, saved.notices)
        notices.restarted()
        // Resolve the remaining saved alerts, whose rules no longer exist.
        settle(
            resolved: alerts.sorted { $0.key < $1.key }.flatMap(\.value).compactMap { $0.resolved(at: now) }, at: now)
    }

    var alerts: [Alert] { groups.flatMap(\.alerts) }

    func muting(at now: Int64) -> Muting {
        Muting(silences, routing.inhibitions, firing: alerts.filter { $0.state == .firing }, at: now)
    }

    func saved(at now: Int64) -> Saved {
        let alerts = zip(keys.joined(), groups.flatMap(\.rules).map(\.alerts)).filter { !$1.isEmpty }
        return Saved(time: now, alerts: Dictionary(alerts) { first, _ in first }, history: history, notices: notices)
    }

    mutating func evaluated(_ group: GroupMachine, index: Int, resolved: [Alert], at now: Int64) {
        let phases = [groups[index], group].map { $0.alerts.map { [$0.activeAt, $0.firedAt, $0.missingSince] } }
        if phases[0] != phases[1] { isUnsaved = true }
        groups[index] = group
        settle(resolved: resolved, at: now)
    }

    /// - Returns: stale markers for the series of the rules that are gone.
    mutating func replace(rules: RuleSet, at now: Int64) -> [Series] {
        var old = Dictionary(zip(keys.joined(), groups.flatMap(\.rules))) { first, _ in first }
        groups = rules.groups.map(GroupMachine.init)
        for (group, keys) in keys.enumerated() {
            for (rule, key) in keys.enumerated() {
                guard let machine = old[key], machine.rule.isAlerting == groups[group].rules[rule].rule.isAlerting
                else { continue }
                groups[group].rules[rule].resume(from: machine)
                old[key] = nil
            }
        }
        let removed: [RuleMachine] = old.sorted { $0.key < $1.key }.map(\.value)
        generation += 1
        isUnsaved = true
        settle(resolved: removed.flatMap(\.alerts).compactMap { $0.resolved(at: now) }, at: now)
        return removed.flatMap { $0.staleSeries(at: now) }
    }

    mutating func replace(routing: AlertRouting, at now: Int64) {
        self.routing = routing
        isUnsaved = true
        settle(resolved: [], at: now)
    }

    mutating func flush(at now: Int64) -> [Notice] {
        var machine = notices
        defer { notices = machine }
        return machine.flush(routing: routing, muting: muting(at: now), at: now)
    }

    private mutating func settle(resolved: [Alert], at now: Int64) {
        history = (history + resolved).suffix(AlertSettings.maxHistory)
        notices.update(firing: alerts.filter { $0.state == .firing }, routing: routing, at: now)
    }

    /// The identity of each rule across edits of its file: its group, its name, and its ordinal among equal names.
    private var keys: [[String]] {
        var counts: [String: Int] = [:]
        return groups.map { machine in
            machine.group.rules.map { rule in
                let name = "\(machine.group.name.quoted) \(rule.name.quoted)"
                counts[name, default: 0] += 1
                return "\(name) \(counts[name, default: 0])"
            }
        }
    }
}
