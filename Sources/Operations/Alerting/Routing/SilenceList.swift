import ApusPromQL

/// All silences, oldest first.
struct SilenceList: Codable {
    private(set) var all: [Silence] = []

    mutating func add(_ silence: Silence, at now: Int64) throws(AlertingError) {
        guard !silence.matchers.matches(Labels()) else {
            throw AlertingError(
                .invalid, "a silence needs a matcher that an empty value does not satisfy, such as alertname=…")
        }
        guard silence.endsAt > max(now, silence.startsAt), QueryLimits.times.contains(silence.endsAt) else {
            throw AlertingError(.invalid, "a silence must end in the future, and after its start")
        }
        guard
            [silence.matchers.description, silence.createdBy, silence.comment].allSatisfy({
                $0.utf8.count <= Silence.maxTextBytes
            })
        else {
            throw AlertingError(
                .invalid, "the matchers, the author and the comment may each have \(Silence.maxTextBytes) bytes")
        }
        if all.count >= AlertSettings.maxSilences {
            guard let oldest = all.firstIndex(where: { $0.state(at: now) == .expired }) else {
                throw AlertingError(.invalid, "there are \(AlertSettings.maxSilences) silences already; expire one")
            }
            all.remove(at: oldest)
        }
        all.append(silence)
    }

    /// Ends a silence now. Does nothing if it has already ended.
    mutating func expire(_ id: String, by who: String, at now: Int64) throws(AlertingError) {
        guard let index = all.firstIndex(where: { $0.id == id }) else {
            throw AlertingError(.notFound, "there is no silence \(String(id.prefix(40)).quoted)")
        }
        guard all[index].state(at: now) != .expired else { return }
        (all[index].startsAt, all[index].endsAt, all[index].expiredBy) = (min(all[index].startsAt, now), now, who)
    }
}

/// The silences and inhibitions in effect at one moment.
struct Muting {
    private let silences: [Silence]
    private let now: Int64
    /// For each inhibition, the firing alerts that can mute, by the labels that must be equal.
    private let sources: [(rule: AlertRouting.Inhibition, alerts: [Labels: [Labels]])]

    init(_ silences: SilenceList, _ inhibitions: [AlertRouting.Inhibition], firing: [Alert], at now: Int64) {
        (self.silences, self.now) = (silences.all.filter { $0.state(at: now) == .active }, now)
        sources = inhibitions.map { rule in
            (
                rule,
                Dictionary(grouping: firing.map(\.labels).filter(rule.source.matches)) {
                    $0.filter(rule.equal.contains)
                }
            )
        }
    }

    func mutes(_ labels: Labels) -> Bool { silences.contains { $0.mutes(labels, at: now) } || inhibits(labels) }

    func marked(_ alert: Alert) -> Alert {
        var alert = alert
        alert.silencedBy = silences.filter { $0.mutes(alert.labels, at: now) }.map(\.id)
        alert.isInhibited = inhibits(alert.labels)
        return alert
    }

    /// Alerts that fit both sides of a rule do not mute each other, or themselves.
    private func inhibits(_ labels: Labels) -> Bool {
        sources.contains { rule, alerts in
            rule.target.matches(labels)
                && alerts[labels.filter(rule.equal.contains), default: []].contains {
                    !rule.source.matches(labels) || !rule.target.matches($0)
                }
        }
    }
}
