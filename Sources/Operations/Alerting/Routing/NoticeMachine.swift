import ApusPromQL

/// The alerts of one group, for one integration.
struct Notice: Sendable {
    let groupID: String
    let groupKey: String
    let groupLabels: Labels
    let receiver: String
    let integration: Integration
    let alerts: [Alert]
    /// Those of the integration's recipients that need this notice.
    var recipients: Set<String>

    var logKeys: Set<String> { Set(recipients.map(integration.logKey)) }

    var isFiring: Bool { alerts.contains { $0.state == .firing } }
}

/// Groups alerts and decides whom to notify when, like Alertmanager's dispatcher and notification log.
///
/// A group is flushed `group_wait` after its first alert, and then every `group_interval`. A receiver is notified if an
/// alert is new to it or has been resolved, or if `repeat_interval` has passed.
struct NoticeMachine: Codable {
    private enum CodingKeys: String, CodingKey { case groups }

    private struct LogEntry: Codable {
        var firing: Set<Labels>
        var time: Int64
    }

    private struct Group: Codable {
        enum CodingKeys: String, CodingKey {
            case key, labels, receiver, interval, repeatInterval, alerts, due
            case notified = "told"
            case waiting
        }

        let key: String
        let labels: Labels
        let receiver: String
        var interval: Int64 = 0
        var repeatInterval: Int64 = 0
        var alerts: [Labels: Alert] = [:]
        var due: Int64
        /// By `Integration.logKey`.
        var notified: [String: LogEntry] = [:]
        /// The number of notifications in flight.
        var waiting = 0
    }

    /// How long a resolved alert is kept for a receiver that is unavailable.
    static let maxResolvedMilliseconds: Int64 = 3_600_000
    /// The same for a mail, because a server's quota can last for days (RFC 5321, 4.5.4.1).
    static let maxResolvedMailMilliseconds: Int64 = 5 * 86_400_000
    /// The maximum number of groups with detached notices. In further groups, a slow notice delays the next ones.
    static let maxDetachedGroups: Int = 256

    private var groups: [String: Group] = [:]
    /// The log keys of the notices that are in flight but not counted in `waiting`, by group.
    private var detached: [String: Set<String>] = [:]

    var groupCount: Int { groups.count }

    /// Forgets the notifications in flight, so that they are sent again after a restart.
    mutating func restarted() {
        for id in groups.keys { groups[id]?.waiting = 0 }
        detached = [:]
    }

    /// Lets a group proceed without a notice that is in flight. Its recipients get no other until it has finished.
    mutating func detach(_ notice: Notice) {
        guard detached[notice.groupID] != nil || detached.count < Self.maxDetachedGroups else { return }
        detached[notice.groupID, default: []].formUnion(notice.logKeys)
        groups[notice.groupID]?.waiting -= 1
    }

    /// - Parameter firing: all alerts that fire. Any other that fired before is resolved.
    mutating func update(firing: [Alert], routing: AlertRouting, at now: Int64) {
        var routed: [Labels: Set<String>] = [:]
        for alert in firing {
            routed[alert.labels] = []
            for route in routing.root?.destinations(of: alert.labels) ?? [] {
                let labels = route.groupLabels(of: alert.labels)
                let id = "\(route.receiver.quoted):\(route.key):\(labels)"
                var group =
                    groups.removeValue(forKey: id)
                    ?? Group(
                        key: "\(route.key):\(labels)", labels: labels, receiver: route.receiver,
                        due: now + route.groupWait)
                (group.interval, group.repeatInterval) = (route.groupInterval, route.repeatInterval)
                // The clock may have been set back, or the file changed.
                group.due = min(group.due, now + max(route.groupWait, route.groupInterval))
                group.notified = group.notified.mapValues { LogEntry(firing: $0.firing, time: min($0.time, now)) }
                group.alerts[alert.labels] = alert
                groups[id] = group
                routed[alert.labels]?.insert(id)
            }
        }
        for (id, group) in groups {
            for (labels, alert) in group.alerts where alert.state == .firing && routed[labels]?.contains(id) != true {
                // An alert that still fires was routed elsewhere by a new routing file.
                if routed[labels] == nil {
                    groups[id]?.alerts[labels]?.resolvedAt = now
                    if group.notified.values.contains(where: { $0.time > now }) {
                        groups[id]?.due = min(group.due, now + group.interval)
                    }
                } else {
                    groups[id]?.alerts[labels] = nil
                }
            }
        }
    }

    /// The notices that are due. The caller reports the outcome of each to `finished`.
    mutating func flush(routing: AlertRouting, muting: @autoclosure () -> Muting, at now: Int64) -> [Notice] {
        let due = groups.filter { $0.value.due <= now && $0.value.waiting == 0 }.sorted {
            ($0.value.due, $0.key) < ($1.value.due, $1.key)
        }
        guard !due.isEmpty else { return [] }
        let muting = muting()
        var (notices, room) = ([Notice](), AlertSettings.maxDeliveringGroups - groups.values.count { $0.waiting > 0 })
        for (id, var group) in due where room > 0 {
            let isMuted: Bool = group.alerts.keys.allSatisfy {
                routing.mutes(groupKey: group.key, receiver: group.receiver, of: $0, at: now)
            }
            let audible: [Alert] = group.alerts.values.filter { !isMuted && !muting.mutes($0.labels) }.sorted {
                $0.labels < $1.labels
            }
            let firing = Set(audible.filter { $0.state == .firing }.map(\.labels))
            for integration in routing.receivers[group.receiver] ?? [] {
                // Earlier releases stored one entry for all recipients of a mail.
                if let shared = group.notified.removeValue(forKey: integration.name) {
                    for key in integration.logKeys { group.notified[key] = shared }
                }
                let first: Int = notices.count
                for recipient in integration.recipients
                where detached[id]?.contains(integration.logKey(of: recipient)) != true {
                    let entry = group.notified[integration.logKey(of: recipient)] ?? LogEntry(firing: [], time: now)
                    let alerts = audible.filter {
                        $0.state == .firing || integration.sendsResolved && entry.firing.contains($0.labels)
                    }
                    let repeats = !firing.isEmpty && now - entry.time >= group.repeatInterval
                    guard repeats || !firing.isSubset(of: entry.firing) || alerts.count > firing.count else { continue }
                    if let same = notices[first...].firstIndex(where: {
                        $0.alerts.map(\.labels) == alerts.map(\.labels)
                    }) {
                        notices[same].recipients.insert(recipient)
                        continue
                    }
                    notices.append(
                        Notice(
                            groupID: id, groupKey: group.key, groupLabels: group.labels, receiver: group.receiver,
                            integration: integration, alerts: alerts, recipients: [recipient]))
                    group.waiting += 1
                }
            }
            group.due = now + group.interval
            if group.waiting > 0 { room -= 1 }
            let isAudible = Set(audible.map(\.labels))
            for integration in routing.receivers[group.receiver] ?? [] {
                // Recipients that get no resolution must forget the alert, so that they are notified if it fires again.
                let limit: Int64 = integration.isMail ? Self.maxResolvedMailMilliseconds : Self.maxResolvedMilliseconds
                let unreported = group.alerts.values.filter { alert in
                    alert.resolvedAt.map {
                        !integration.sendsResolved || !isAudible.contains(alert.labels)
                            || now - $0 > limit
                    } ?? false
                }
                for key in integration.logKeys { group.notified[key]?.firing.subtract(unreported.map(\.labels)) }
            }
            let keys: Set<String> = Set(routing.receivers[group.receiver]?.flatMap(\.logKeys) ?? [])
            group.notified = group.notified.filter { keys.contains($0.key) }
            groups[id] = detached[id] == nil ? pruned(group) : group
        }
        return notices
    }

    /// The recipients in `failed` get another notice when the group is due.
    mutating func finished(_ notice: Notice, failed: Set<String>, at now: Int64) {
        guard var group = groups[notice.groupID] else { return }
        if let keys = detached[notice.groupID], !keys.isDisjoint(with: notice.logKeys) {
            detached[notice.groupID] = keys == notice.logKeys ? nil : keys.subtracting(notice.logKeys)
        } else {
            group.waiting = max(0, group.waiting - 1)
        }
        for recipient in notice.recipients.subtracting(failed) {
            // Muted alerts were left out and are not recorded, so they count as new when their silence ends.
            let firing = notice.alerts.filter { $0.state == .firing }.map(\.labels)
            group.notified[notice.integration.logKey(of: recipient)] = LogEntry(firing: Set(firing), time: now)
        }
        groups[notice.groupID] = detached[notice.groupID] == nil ? pruned(group) : group
    }

    /// Removes resolved alerts that no recipient still considers firing. Returns nil if no alert is left.
    private func pruned(_ group: Group) -> Group? {
        guard group.waiting == 0 else { return group }
        var group = group
        group.alerts = group.alerts.filter { labels, alert in
            alert.state == .firing || group.notified.values.contains { $0.firing.contains(labels) }
        }
        return group.alerts.isEmpty ? nil : group
    }
}
