public import ApusConsistency
import ApusPrimitives
public import ApusRPC
import ApusResilience
import ApusSiteHealth

extension SiteNetwork {
    /// The value of the `apus-failed-service` header on every 5xx that `call` throws. It replaces the remote service's
    /// name, because a local service may have the same name. The gateway would then count the remote failure against a
    /// healthy local instance.
    public static let otherSiteService: String = "other-site"

    /// Calls a method that `site` exposes, within the current `Deadline` or else `SiteSettings.callTimeout`.
    ///
    /// The call fails over to the site's next endpoint if it was not sent, or if the method is safe or idempotent. The
    /// input is limited to 4 MiB and the output to 64 MiB. Both are encoded as JSON unless they are `[UInt8]`.
    ///
    /// - Throws: `CancellationError`, the handler's `Problem`, or one of these: 404 for an unknown site, 501 for a
    ///   method that is not exposed, 504 at the deadline, and 503 if `site` is unreachable or a failure drill blocks
    ///   the call. A 503 has `isBeforeWork` set if the call certainly did not start. Every 5xx has the header
    ///   `apus-failed-service: other-site`, so that load balancers do not blame a local instance that rethrows it.
    public func call<Input, Output>(
        _ method: RPCMethod<Input, Output>, _ input: Input, at site: String
    ) async throws -> Output {
        guard map[site] != nil else { throw Problem.notFound("There is no site '\(site)'.") }
        let deadline = Deadline.current ?? Deadline(after: settings.callTimeout, from: time.now())
        do {
            guard drill != .fail else { throw Problem.downForDrill(local ?? "") }
            return try await deadline.run { try await callEndpoints(method, input, of: site) }
        } catch let error as ResilienceError where error.code == .deadlineExceeded {
            throw Problem.timeout("The site \(site) did not respond before the deadline.")
                .caused(by: Self.otherSiteService)
        } catch let problem as Problem {
            throw problem.received.caused(by: Self.otherSiteService)
        }
    }

    /// Returns the other sites as peers for a `CRDTStore`. Each site must list the RPC method
    /// `CRDTStore.changesMethod(of:)` in the `exposing` argument of its `SiteEndpoint`.
    public func peers() -> [CRDTPeer] {
        otherSites.map { site in
            let lastHash: Locked<Int?> = Locked(nil)
            return CRDTPeer(site) { [self] method, cursor in
                let page: [UInt8] = try await call(method, cursor, at: site)
                // Let replication pause while the peer has no new data. Such a peer returns exactly the same response
                // as last time, so only a different response counts as activity.
                let hash: Int = page.withUnsafeBytes { bytes in
                    var hasher: Hasher = Hasher()
                    hasher.combine(bytes: bytes)
                    return hasher.finalize()
                }
                if lastHash.withLock({ exchange(&$0, with: hash) }) != hash { activity.record() }
                return page
            }
        }
    }

    private func callEndpoints<Input, Output>(
        _ method: RPCMethod<Input, Output>, _ input: Input, of site: String
    ) async throws -> Output {
        var (tried, wasSent) = ([SiteEndpointID](), false)
        var reason: String?
        while let link = nextLink(of: site, except: tried) {
            do {
                return try await link.call(method, input)
            } catch let failure as LinkFailure {
                tried.append(link.endpoint)
                (reason, wasSent) = (failure.description, wasSent || failure.wasSent)
                if failure.wasSent, method.signature.effect == .other { break }
            } catch var problem as Problem where wasSent {
                // Remove the header that marks the call as unprocessed, as an endpoint tried earlier may have run it.
                problem.headers[ServiceResponse.unprocessedHeader] = nil
                throw problem
            }
        }
        let known = reason ?? failure(of: site) ?? "it does not respond"
        var problem = Problem.unavailable("The site \(site) cannot be reached: \(known).", policy: "site-link")
        if !wasSent { problem.headers[ServiceResponse.unprocessedHeader] = "1" }
        throw problem
    }

    func failure(of site: String) -> String? {
        state.withLock { state in state.failures.filter { $0.key.site == site }.min { $0.key < $1.key }?.value }
    }

    /// Returns the endpoint of `site` to try next. The endpoint that was used last is preferred while it responds
    /// promptly, because replication has to start over whenever the endpoint changes.
    private func nextLink(of site: String, except tried: [SiteEndpointID]) -> EndpointLink? {
        let untried = links.filter { $0.endpoint.site == site && !tried.contains($0.endpoint) }
        return state.withLock { state in
            let now = time.now()
            let prompt = untried.filter { state.health.isPrompt($0.endpoint, at: now) }
                .filter { state.failures[$0.endpoint] == nil }
            let hasVerdict = state.probingSince.map { now - $0 > settings.timing.silence } ?? false
            let link =
                prompt.first { $0.endpoint == state.chosen[site] } ?? prompt.first
                ?? untried.first { state.health.reaches($0.endpoint, at: now) } ?? (hasVerdict ? nil : untried.first)
            if let link { state.chosen[site] = link.endpoint }
            return link
        }
    }
}

extension Problem {
    static func downForDrill(_ site: String) -> Problem {
        var problem = Problem.unavailable("The site \(site) is down for a drill.", policy: "site-drill")
        problem.headers[ServiceResponse.unprocessedHeader] = "1"
        return problem
    }
}
