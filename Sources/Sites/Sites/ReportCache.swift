import ApusCoordination
import ApusKV
import ApusPrimitives
import ApusResilience

/// Keeps the latest `SiteReport` of every other site, so that an operator can still see which keys a dead site had not
/// replicated. A report is persisted when its site stops responding.
struct ReportCache: Sendable {
    private struct Stored: Codable {
        var report: SiteReport
        /// The time at which this site requested the report, in microseconds since 1970.
        var microseconds: Int64
    }

    let site: String
    let network: SiteNetwork
    let store: any CoordinationStore
    private let reports = Locked<[String: (report: SiteReport, asked: MonotonicTime)]>([:])

    var latest: [SiteEndpointStatus.LastReport] {
        let (reports, now) = (reports.withLock { $0 }, network.time.now())
        return network.otherSites.compactMap { other in
            reports[other].map { .init(site: other, ageMilliseconds: (now - $0.asked).milliseconds, report: $0.report) }
        }
    }

    func run() async {
        await withDiscardingTaskGroup { group in
            for other in network.otherSites { group.addTask { await follow(other) } }
        }
    }

    private func follow(_ other: String) async {
        let key = Bytes("apus/sites/reports/\(site)/\(other)")
        var (unsaved, needsLoading) = (Stored?.none, true)
        await network.repeatingWhileActive("fetching the report of \(other)") {
            let (asked, microseconds) = (network.time.now(), network.microseconds)
            if let report = try? await network.call(EndpointMethods.report, EndpointMethods.Nothing(), at: other) {
                reports.withLock { $0[other] = (report, asked) }
                (unsaved, needsLoading) = (Stored(report: report, microseconds: microseconds), false)
            } else if let value = try unsaved.map(ConfigLayout.encode) {
                _ = try await Deadline.within(StorePrefixCache.timeout) { try await store.put(key, value) }
                unsaved = nil
            } else if needsLoading {
                let found = try await Deadline.within(StorePrefixCache.timeout) { try await store.get(key) }
                needsLoading = false
                guard let stored: Stored = found.flatMap({ ConfigLayout.decode($0.value) }) else { return }
                let age = Duration.microseconds(max(0, microseconds &- stored.microseconds))
                reports.withLock { $0[other] = (stored.report, asked - age) }
            }
        }
    }
}
