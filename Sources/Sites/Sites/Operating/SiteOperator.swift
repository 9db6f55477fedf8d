import ApusPrimitives
import ApusRPC
import ApusResilience
import ApusSiteHealth

/// Queries the status of all site endpoints, and runs failover drills. It needs the `SiteKey`, and belongs to no site.
package struct SiteOperator: Sendable {
    /// The timeout of a call to one endpoint. It allows four round trips on a slow link, and some retransmissions.
    private static let timeout = Duration.seconds(6)

    let map: SiteMap

    package init(_ map: SiteMap) {
        self.map = map
    }

    /// Queries the status of all endpoints concurrently. The result also lists the endpoints that did not respond.
    package func survey() async -> SiteSurvey { await withLinks { await survey($0).survey } }

    /// Returns the service instances of every site, as known to the one site that is asked.
    ///
    /// - Parameter site: The site to ask, or nil for the first that responds.
    /// - Throws: `SiteError`: `.invalidRequest`, `.unreachable`.
    package func services(at site: String? = nil) async throws -> [SiteInstances] {
        if let site { _ = try map.site(named: site) }
        return try await withLinks { links in
            try await call(
                EndpointMethods.services, EndpointMethods.Nothing(),
                anyOf: links.filter { site ?? $0.endpoint.site == $0.endpoint.site })
        }
    }

    func withLinks<Result, Failure>(_ body: ([EndpointLink]) async throws(Failure) -> Result) async throws(Failure)
        -> Result
    {
        let links = map.links()
        let result: Swift.Result<Result, Failure>
        do { result = .success(try await body(links)) } catch { result = .failure(error) }
        for link in links { await link.close() }
        return try result.get()
    }

    func survey(_ links: [EndpointLink]) async -> (survey: SiteSurvey, responding: [EndpointLink]) {
        let results = await withTaskGroup(of: (SiteEndpointID, Result<SiteEndpointStatus, any Error>).self) { group in
            for link in links {
                group.addTask {
                    do {
                        let status = try await call(EndpointMethods.status, EndpointMethods.Nothing(), anyOf: [link])
                        return (link.endpoint, .success(status))
                    } catch {
                        return (link.endpoint, .failure(error))
                    }
                }
            }
            return await group.reduce(into: [:]) { $0[$1.0] = $1.1 }
        }
        var (statuses, failures, responding) = ([String: SiteEndpointStatus](), [String: [String]](), [EndpointLink]())
        for link in links {
            switch results[link.endpoint] {
            case .success(let status):
                statuses[link.endpoint.site] = statuses[link.endpoint.site] ?? status
                responding.append(link)
            case .failure(let error): failures[link.endpoint.site, default: []].append(ErrorText.describe(error))
            case nil: break
            }
        }
        return (SiteSurvey(names: map.sites.map(\.name), statuses: statuses, failures: failures), responding)
    }

    /// Calls `method` on the first of `links` that responds. Throws `SiteError` `.unreachable` if none does.
    func call<Input, Output>(_ method: RPCMethod<Input, Output>, _ input: Input, anyOf links: [EndpointLink])
        async throws
        -> Output
    {
        var reasons: [String] = []
        for link in links {
            do {
                return try await Deadline.within(Self.timeout) { try await link.call(method, input) }
            } catch is ResilienceError {
                reasons.append("\(link.address) did not respond within \(DurationText.rounded(Self.timeout))")
            } catch {
                reasons.append((error as? Problem)?.detail ?? ErrorText.describe(error))
            }
        }
        throw SiteError(.unreachable, reasons.joined(separator: "; "))
    }
}
