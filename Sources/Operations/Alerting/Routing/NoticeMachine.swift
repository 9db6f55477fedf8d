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
/// alert is new to it or has been resolved, or if `repeat_interval` has passed. A receiver that has missed an alert
/// because it was unavailable gets it as resolved, even without `send_resolved`.
struct NoticeMachine: Codable {
    private enum CodingKeys: String, CodingKey { case groups }

    private struct LogEntry: Codable {
        var firing: Set<Labels>
        var time: Int64
        /// The alerts that were due for the recipient, and have not reached it. A stored entry may lack it.
        var missed: Set<Labels>?

        func hasMissed(_ labels: Labels) -> Bool { missed?.contains(labels) == true }

        /// Notes that the alerts are due, unless the recipient already has them.
        mutating func expect(_ alerts: Set<Labels>) { missed = alerts.subtracting(firing).union(missed ?? []) }

        mutating func forget(_ alerts: [Labels]) {
            firing.subtract(alerts)
            missed?.subtract(alerts)
        }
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

        var hasFiring: Bool { alerts.values.contains { $0.state == .firing } }
    }

    /// The number of resolved alerts that wait for unavailable receivers. Beyond it, the oldest are dropped.
    static let maxResolved: Int = 1_000
    /// How long a resolved alert waits at least, even beyond `maxResolved` or in a notice that its receiver rejects.
    static let minResolvedMilliseconds: Int64 = 3_600_000
    /// The delay of a flush beyond which the group is being held up by slow notices.
    private static let maxFlushDelayMilliseconds: Int64 = 1_000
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
                group.notified = group.notified.mapValues {
                    LogEntry(firing: $0.firing, time: min($0.time, now), missed: $0.missed)
                }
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
                    if group.due < now - Self.maxFlushDelayMilliseconds {
                        for key in Self.logKeys(ofSupported: routing.receivers[group.receiver]) {
                            groups[id]?.notified[key, default: LogEntry(firing: [], time: now)].expect([labels])
                        }
                    }
                    if group.notified.values.contains(where: { $0.time > now }) {
                        groups[id]?.due = min(group.due, now + group.interval)
                    }
                } else {
                    groups[id]?.alerts[labels] = nil
                    for key in group.notified.keys { groups[id]?.notified[key]?.missed?.remove(labels) }
                }
            }
        }
    }

    /// The notices that are due. The caller reports the outcome of each to `finished`.
    mutating func flush(routing: AlertRouting, muting: @autoclosure () -> Muting, at now: Int64) -> [Notice] {
        guard groups.values.contains(where: { $0.due <= now && $0.waiting == 0 }) else { return [] }
        dropExcessResolved(at: now)
        // The backlog of an unavailable receiver must not delay the alerts that fire.
        let due = groups.filter { $0.value.due <= now && $0.value.waiting == 0 }.sorted {
            ($0.value.hasFiring ? 0 : 1, $0.value.due, $0.key) < ($1.value.hasFiring ? 0 : 1, $1.value.due, $1.key)
        }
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
                integration.splitSharedEntry(in: &group.notified)
                for key in Self.logKeys(ofSupported: [integration]) {
                    group.notified[key, default: LogEntry(firing: [], time: now)].expect(firing)
                }
                let first: Int = notices.count
                for recipient in integration.recipients
                where detached[id]?.contains(integration.logKey(of: recipient)) != true {
                    let entry = group.notified[integration.logKey(of: recipient)] ?? LogEntry(firing: [], time: now)
                    let alerts = audible.filter {
                        $0.state == .firing || entry.hasMissed($0.labels)
                            || integration.sendsResolved && entry.firing.contains($0.labels)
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
            let resolved: [Alert] = group.alerts.values.filter { $0.state == .resolved }
            let muted: [Labels] = resolved.map(\.labels).filter { !isAudible.contains($0) }
            for integration in routing.receivers[group.receiver] ?? [] {
                // Recipients that get no resolution must forget the alert, so that they are notified if it fires again.
                for key in integration.logKeys {
                    group.notified[key]?.forget(muted)
                    if !integration.sendsResolved { group.notified[key]?.firing.subtract(resolved.map(\.labels)) }
                }
            }
            let keys: Set<String> = Set(routing.receivers[group.receiver]?.flatMap(\.logKeys) ?? [])
            group.notified = group.notified.filter { keys.contains($0.key) }
            groups[id] = detached[id] == nil ? pruned(group) : group
        }
        return notices
    }

    /// The recipients in `failed` get another notice when the group is due.
    ///
    /// - Parameter isRejected: whether the receiver has responded that a retry of this notice would fail too.
    mutating func finished(_ notice: Notice, failed: Set<String>, isRejected: Bool = false, at now: Int64) {
        guard var group = groups[notice.groupID] else { return }
        if let keys = detached[notice.groupID], !keys.isDisjoint(with: notice.logKeys) {
            detached[notice.groupID] = keys == notice.logKeys ? nil : keys.subtracting(notice.logKeys)
        } else {
            group.waiting = max(0, group.waiting - 1)
        }
        for recipient in notice.recipients.subtracting(failed) {
            // Muted alerts were left out and are not recorded, so they count as new when their silence ends.
            let firing = notice.alerts.filter { $0.state == .firing }.map(\.labels)
            let key: String = notice.integration.logKey(of: recipient)
            let missed: Set<Labels>? = group.notified[key]?.missed?.subtracting(notice.alerts.map(\.labels))
            group.notified[key] = LogEntry(firing: Set(firing), time: now, missed: missed)
        }
        // The resolved alerts may be what holds back the firing ones. A mail server's rejections rather concern the login.
        if isRejected, notice.isFiring, !notice.integration.isMail {
            let old: [Alert] = notice.alerts.filter { now - ($0.resolvedAt ?? now) > Self.minResolvedMilliseconds }
            for key in notice.logKeys { group.notified[key]?.forget(old.map(\.labels)) }
        }
        groups[notice.groupID] = detached[notice.groupID] == nil ? pruned(group) : group
    }

    private mutating func dropExcessResolved(at now: Int64) {
        let times: [Int64] = groups.values.flatMap { $0.alerts.values.compactMap(\.resolvedAt) }
        guard times.count > Self.maxResolved else { return }
        let oldest: Int64 = min(times.sorted(by: >)[Self.maxResolved - 1], now - Self.minResolvedMilliseconds)
        for (id, var group) in groups {
            let excess: [Labels] = group.alerts.values.filter { ($0.resolvedAt ?? now) < oldest }.map(\.labels)
            guard !excess.isEmpty else { continue }
            for key in group.notified.keys { group.notified[key]?.forget(excess) }
            groups[id] = detached[id] == nil ? pruned(group) : group
        }
    }

    /// No alert waits for an unsupported integration, which would never get it.
    private static func logKeys(ofSupported integrations: [Integration]?) -> [String] {
        integrations?.filter(\.isSupported).flatMap(\.logKeys) ?? []
    }

    /// Removes resolved alerts that no recipient has missed or still considers firing. Returns nil if no alert is left.
    private func pruned(_ group: Group) -> Group? {
        guard group.waiting == 0 else { return group }
        var group = group
        group.alerts = group.alerts.filter { labels, alert in
            alert.state == .firing
                || group.notified.values.contains { $0.firing.contains(labels) || $0.hasMissed(labels) }
        }
        return group.alerts.isEmpty ? nil : group
    }
}
