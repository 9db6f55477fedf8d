package import ApusPrimitives

extension SiteHealth {
    private struct Limits {
        let now: MonotonicTime
        let slack: Duration
        let silence: Duration

        func isAlive(_ time: MonotonicTime) -> Bool { now - time <= silence + slack }
        func isSteady(_ time: MonotonicTime) -> Bool { now - time <= silence * 3 / 8 + slack * 2 }
    }

    private static let never = MonotonicTime(nanoseconds: .min)

    /// Brings `view` up to date. Call it at least once in each `SiteTiming.interval`.
    package mutating func tick(at now: MonotonicTime) {
        let slowest = trips.values.map(\.latency).max() ?? .zero
        let limits = Limits(now: now, slack: slack(for: slowest), silence: timing.silence)
        let seen = endpoints.map { $0.compactMap { own[$0] == nil ? heartbeats[$0]?.time : now }.max() ?? Self.never }
        // The latest time since which a majority of the sites has sent a heartbeat.
        let quorum = seen.indices.map { $0 == local ? now : seen[$0] }.sorted(by: >).dropFirst(seen.count / 2).first
        evaluateMajority(quorum ?? Self.never, limits)
        for (endpoint, var state) in own {
            // A process that has not reached the others yet is starting, not partitioned.
            if majority.isNew, limits.isAlive(started) { state.isReady = false }
            heartbeats[endpoint] = Heartbeat(state: state, hasMajority: majority.isHealthy, time: now)
        }
        for site in endpoints.indices {
            let condition = evaluate(site, seen: seen[site], quorum: quorum ?? Self.never, limits)
            view.sites[site] = status(of: site, condition, limits)
        }
    }

    private mutating func evaluateMajority(_ quorum: MonotonicTime, _ limits: Limits) {
        // A site also loses its majority if the others stop receiving its heartbeats, which `echo` shows. The echo
        // needs a round trip, so it gets extra slack.
        let contact = own.isEmpty || endpoints.count == 1 ? quorum : min(quorum, echo + limits.slack)
        if limits.isAlive(contact) {
            majority.observe(contact, isSteady: limits.isSteady(contact), at: limits.now)
        } else {
            majority.markFailed(at: limits.now, timing)
        }
        view.hasMajority = majority.isHealthy
    }

    private mutating func evaluate(
        _ site: Int, seen: MonotonicTime, quorum: MonotonicTime, _ limits: Limits
    ) -> SiteCondition {
        if site == local, !own.isEmpty { return reportedCondition(of: own.keys.compactMap { heartbeats[$0] }) }
        if limits.isAlive(seen) {
            dampers[site].observe(seen, isSteady: limits.isSteady(seen), at: limits.now)
            guard dampers[site].isHealthy else { return majority.isHealthy ? .down : .unknown }
            return reportedCondition(of: liveHeartbeats(site, limits))
        }
        guard majority.isHealthy else { return .unknown }
        // When this process is being partitioned, the sites fall silent one after another. So mark a site as down only
        // if a majority sent heartbeats well after its silence began.
        let silentSince = max(seen, started)
        guard !limits.isAlive(silentSince), quorum - silentSince >= timing.silence / 2 else {
            return view.sites[site].condition
        }
        dampers[site].markFailed(at: limits.now, timing)
        return .down
    }

    /// Combines the heartbeats of a site's endpoints. The site is draining if any endpoint is, and otherwise has the
    /// best condition among them.
    private func reportedCondition(of heartbeats: [Heartbeat]) -> SiteCondition {
        if heartbeats.contains(where: \.state.isDraining) { return .draining }
        let ready = heartbeats.filter(\.state.isReady)
        return ready.isEmpty ? .starting : ready.contains(where: \.hasMajority) ? .up : .minority
    }

    private func liveHeartbeats(_ site: Int, _ limits: Limits) -> [Heartbeat] {
        endpoints[site].compactMap { heartbeats[$0] }.filter { limits.isAlive($0.time) }
    }

    private func status(of site: Int, _ condition: SiteCondition, _ limits: Limits) -> SiteStatus {
        let latency = endpoints[site].filter { reaches($0, at: limits.now) }.compactMap { trips[$0]?.latency }.min()
        let loads = liveHeartbeats(site, limits).map(\.state.load)
        return SiteStatus(
            name: view.sites[site].name, condition: condition, isReachable: latency != nil, latency: latency,
            load: loads.reduce(0, +) / Double(max(1, loads.count)),
            clockOffset: endpoints[site].compactMap { trips[$0] }.max { $0.lastSuccess < $1.lastSuccess }?.clockOffset)
    }
}
