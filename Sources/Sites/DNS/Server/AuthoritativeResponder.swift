import ApusChannels
import ApusPrimitives
import ApusSiteHealth
import Metrics

/// Responds from the latest zones and the latest view of the sites.
final class AuthoritativeResponder: DNSResponder {
    private struct State {
        var authority: DNSAuthority
        var random = SeededRandom(seed: .random(in: 0...UInt64.max))
        var limiter = ResponseLimiter()
    }

    private let time: TimeSource
    private let state: Locked<State>
    private let metrics: QueryMetrics = QueryMetrics()

    init(_ content: DNSContent, time: TimeSource) {
        self.time = time
        state = Locked(State(authority: DNSAuthority(content, view: SiteView(sites: [], hasMajority: false))))
        recordMetrics()
    }

    /// Builds the new authority and frees the old one outside the lock, so that queries wait for neither.
    func update(content: DNSContent? = nil, view: SiteView? = nil) {
        var isDone = false
        while !isDone {
            let old = state.withLock { $0.authority }
            guard content != nil || view != old.view else { return }
            let new = DNSAuthority(content ?? old.content, view: view ?? old.view)
            state.withLock { state in
                isDone = state.authority === old
                if isDone { state.authority = new }
            }
        }
        recordMetrics()
    }

    private func recordMetrics() {
        let authority: DNSAuthority = state.withLock { $0.authority }
        let names: [SteeredName] = authority.content.names
        let unhealthy: Int = names.count { name in !name.sites.contains { authority.view[$0.name]?.condition == .up } }
        Gauge(label: "apus_dns_zones").record(authority.content.zoneCount)
        Gauge(label: "apus_dns_steered_names").record(names.count)
        Gauge(label: "apus_dns_names_without_healthy_site").record(unhealthy)
    }

    func answer(_ query: DNSQuery, from source: IPAddress, isDatagram: Bool) -> DNSResponse? {
        metrics.count(query, isDatagram: isDatagram)
        let (authority, luck) = state.withLock { ($0.authority, $0.random.next()) }
        if isDatagram, let limit = authority.content.rateLimit {
            let now = time.now()
            switch state.withLock({ $0.limiter.admit(source, limit: limit, at: now) }) {
            case .answer: break
            case .drop:
                metrics.dropped.increment()
                return nil
            case .truncate:
                metrics.truncated.increment()
                var response = DNSResponse(code: query.fault ?? .success)
                response.isTruncated = true
                return response
            }
        }
        let response: DNSResponse = authority.answer(query, from: source, luck: luck)
        metrics.count(response)
        return response
    }
}
