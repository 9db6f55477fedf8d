import ApusConsistency
import ApusPrimitives
import ApusResilience
import ApusSiteHealth

extension SiteOperator {
    private static let pollInterval = Duration.milliseconds(100)

    /// Starts or ends a failover drill, and waits for its effect. The drill continues even if that wait times out.
    ///
    /// - Parameters:
    ///   - drill: The drill to start, or nil to end the current drill and return the site to service.
    ///   - force: Proceeds even if no site would be up afterwards, or if a `.fail` drill would leave no majority.
    ///   - timeout: How long to wait for the drill to take effect; see `DrillReport.waitingFor`.
    /// - Throws: `SiteError`: `.invalidRequest`, `.unreachable`, `.refused`; `CancellationError`.
    package func run(
        _ drill: SiteDrill?, at site: String, force: Bool = false, timeout: Duration = .seconds(60)
    ) async throws -> DrillReport {
        _ = try map.site(named: site)
        return try await withLinks { links in
            let (before, responding) = await survey(links)
            guard let status = before[site]?.status else {
                throw SiteError(
                    .unreachable, "\(site) cannot be reached: \((before[site]?.failures ?? []).joined(separator: "; "))"
                )
            }
            if let drill, !force, let reason = before.hazard(of: drill, at: site) { throw SiteError(.refused, reason) }
            let time = TimeSource.continuous
            let start = time.now()
            _ = try await call(
                EndpointMethods.drill, .init(drill: drill), anyOf: responding.filter { $0.endpoint.site == site })
            let ordered = time.now()
            var report = DrillReport(site: site, drill: drill, previousDrillMilliseconds: status.drillMilliseconds)
            (report.delayed, report.uncopied) = (status.report.uncopied, status.report.uncopied)
            while true {
                let sinceOrder = time.now() - ordered
                report.take(await survey(responding).survey, sinceOrder: sinceOrder, elapsed: time.now() - start)
                if report.waitingFor.isEmpty || time.now() - start >= timeout { return report }
                try await time.sleep(for: Self.pollInterval)
            }
        }
    }
}

extension DrillReport {
    /// Updates the drill's progress from `survey`, the latest status of all sites.
    ///
    /// - Parameters:
    ///   - sinceOrder: the time since `site` confirmed the command to start or end the drill. Older reports are
    ///     ignored.
    ///   - elapsed: the time since that command was sent. It is used for the timings shown to the user.
    fileprivate mutating func take(_ survey: SiteSurvey, sinceOrder: Duration, elapsed: Duration) {
        guard let status = survey[site]?.status else {
            // `site` is unreachable, so the keys that it had not yet replicated count as lost. `lastReport` is the last
            // report that `site` sent to another site. Take the keys from that report if it is newer than the drill
            // command. Otherwise use `self.uncopied`, from our last successful poll of `site`.
            let kept = survey[site]?.lastReport.flatMap { $0.ageMilliseconds < sinceOrder.milliseconds ? $0 : nil }
            lost = kept?.report.uncopied ?? uncopied
            return waitingFor = ["\(site) no longer responds"]
        }
        (lost, uncopied) = ([], status.report.uncopied)
        if drill == .fail { delayed = uncopied }
        let disagreeing = survey.disagreeing(with: drill, at: site)
        agreedMilliseconds = disagreeing.isEmpty ? agreedMilliseconds ?? elapsed.milliseconds : nil
        var copying = uncopied.map { "\(site) has \($0.count) unreplicated keys in \($0.store)" }
        switch drill {
        case .fail: return waitingFor = disagreeing
        case .drain:
            if !status.report.isReady {
                copying.append("\(site) is not ready, so its report may omit unreplicated keys")
            }
            // The sites in `disagreeing` have not noticed the drain, and may still send writes to `site`. Even if
            // nothing is left to copy now, replication is not finished, so return without setting `copiedMilliseconds`.
            if copying.isEmpty, !disagreeing.isEmpty { return waitingFor = disagreeing }
        case nil:
            // The drill is ending. Also wait until `site` and the other live sites have fetched each other's changes.
            // If no other site is alive, there is nothing to fetch.
            guard survey.alive.contains(where: { $0.name != site }) else { return waitingFor = disagreeing + copying }
            copying = survey.lagging(around: site, by: sinceOrder)
        }
        copiedMilliseconds = copying.isEmpty ? copiedMilliseconds ?? elapsed.milliseconds : nil
        waitingFor = disagreeing + copying
    }
}

extension SiteSurvey {
    fileprivate var alive: [(name: String, status: SiteEndpointStatus)] {
        sites.compactMap { site in site.status.flatMap { $0.drill == .fail ? nil : (site.name, $0) } }
    }

    /// Returns why the drill is unsafe (it would leave no site up, or no majority), or nil if it is safe.
    fileprivate func hazard(of drill: SiteDrill, at site: String) -> String? {
        let others = sites.filter { $0.name != site }
        guard others.contains(where: { $0.condition == .up && $0.status?.drill == nil }) else {
            return "no other site is up"
        }
        let left = others.count { [.up, .starting, .draining].contains($0.condition) && $0.status?.drill != .fail }
        return drill == .fail && left <= sites.count / 2
            ? "\(left) of \(sites.count) sites would be left, which is not a majority" : nil
    }

    /// Returns a message for each site that does not yet see `site` in the condition that `drill` should cause. For
    /// example, a `.fail` drill should make `site` appear `.down`, or `.unknown` if no majority of sites is alive.
    fileprivate func disagreeing(with drill: SiteDrill?, at site: String) -> [String] {
        let hasQuorum = alive.count > sites.count / 2
        let expected: SiteCondition =
            switch drill {
            case .drain: .draining
            case .fail: hasQuorum ? .down : .unknown
            case nil: hasQuorum ? .up : .minority
            }
        let witnesses = alive.filter { !hasQuorum || $0.status.view.hasMajority || $0.name == site }
        let seen = witnesses.map { (name: $0.name, condition: $0.status.view[site]?.condition ?? .unknown) }
        if hasQuorum, witnesses.isEmpty { return ["no site has a majority"] }
        return seen.filter { $0.condition != expected && (hasQuorum || drill != .fail || $0.condition != .down) }
            .map { "\($0.name) sees \(site) as \($0.condition.rawValue)" }
    }

    /// Returns a message for each store whose replication to or from `site` is behind by `time` or more.
    fileprivate func lagging(around site: String, by time: Duration) -> [String] {
        let names = alive.map(\.name)
        return alive.flatMap { name, status in
            status.report.copies.flatMap { copy in
                copy.peers.filter {
                    names.contains($0.name) && [name, $0.name].contains(site) && $0.age ?? time >= time
                }
                .map { "\(name) has not caught up with \($0.name) in \(copy.store)" }
            }
        }
    }
}
