import ApusChannels
import ApusPrimitives
import ApusRPC
import ApusResilience

/// An HTTP client that ranks the sites' gateways, and fails over between them within the request's deadline.
///
/// ```swift
/// let client = try SiteClient(SiteMap.sites(inFile: "sites.yaml"))
/// let response = try await client.send(SiteRequest("GET", "/products"))
/// ```
///
/// Requests trigger the probes that rank the gateways, so an idle client sends nothing and needs no shutdown.
public final class SiteClient: Sendable {
    private struct State {
        var ranking: GatewayRanking
        var probing: Set<Int> = []
        var nextProbes = MonotonicTime(nanoseconds: .min)
    }

    private enum Event: Sendable {
        case ended(gateway: Int, Result<SiteResponse, GatewayFailure>)
        /// The gateway has not responded within the attempt timeout, so the next gateway is tried as well.
        case late(gateway: Int)
    }

    private static let probeTimeout = Duration.seconds(3)

    private let gateways: [SiteGateway]
    private let settings: SiteClientSettings
    private let state: Locked<State>
    /// Signalled once a gateway is known to be healthy, or all have been probed.
    private let measured = Signal<Void>()
    private let time = TimeSource.continuous

    /// - Throws: `SiteError` `.invalidRequest` if no site has a URL, or if a URL is not like `http://host:port`.
    public init(_ sites: [Site], settings: SiteClientSettings = SiteClientSettings()) throws {
        gateways = try sites.flatMap { site in
            try site.urls.map { text in
                guard let url = Site.baseURL(text) else {
                    throw SiteError(.invalidRequest, "expected a URL like http://10.1.0.5:8080, found '\(text)'")
                }
                return SiteGateway(
                    url: url, site: site.name.isEmpty ? nil : site.name, maxResponseBytes: settings.maxResponseBytes)
            }
        }
        guard !gateways.isEmpty else { throw SiteError(.invalidRequest, "a client needs at least one URL") }
        self.settings = settings
        state = Locked(State(ranking: GatewayRanking(count: gateways.count)))
    }

    /// Creates a client for the gateways at `urls`. Throws the same errors as `init(_:settings:)`.
    public convenience init(urls: [String], settings: SiteClientSettings = SiteClientSettings()) throws {
        try self.init([Site(name: "", urls: urls)], settings: settings)
    }

    /// The URLs in the order in which the next request tries them.
    public var ranking: [String] { state.withLock { $0.ranking.order }.map { gateways[$0].url } }

    /// Sends `request`, trying each gateway at most once. The time limit is the current `Deadline`, if there is one, or
    /// else `SiteClientSettings.timeout`.
    ///
    /// - Returns: The gateway's response. After a 502 or 503, the next gateway is tried if repeating the request is
    ///   safe. The 502 or 503 is then returned only if no gateway responds with another status.
    /// - Throws: `CancellationError` or a `SiteError`. The code is `.invalidRequest` for an invalid request, and
    ///   `.outcomeUnknown` if a request that is not repeatable may have arrived. Otherwise it is `.unreachable`.
    public func send(_ request: SiteRequest) async throws -> SiteResponse {
        try SiteGateway.check(request)
        let deadline = Deadline.current ?? Deadline(after: settings.timeout, from: time.now())
        probeIfDue()
        // Wait for the first probe results, so that a request that cannot be retried is not sent to a dead site.
        try? await Deadline.within(min(Self.probeTimeout, deadline.remaining(at: time.now()) / 2)) {
            try await measured.value
        }
        return try await withThrowingTaskGroup(of: Event.self) { group in
            defer { group.cancelAll() }
            return try await attempts(request, by: deadline, in: &group)
        }
    }

    private func attempts(
        _ request: SiteRequest, by deadline: Deadline, in group: inout ThrowingTaskGroup<Event, any Error>
    ) async throws -> SiteResponse {
        var (untried, running, reasons) = (state.withLock { $0.ranking.order }[...], [Int](), [String]())
        var (rejection, latest, mayHaveBegun) = (SiteResponse?.none, Int?.none, false)
        while true {
            if latest == nil, !deadline.hasPassed(at: time.now()), let next = untried.popFirst() {
                let timeout = min(settings.attemptTimeout, deadline.remaining(at: time.now()) / (untried.count + 1))
                (running, latest) = (running + [next], next)
                group.addTask { [gateways] in .ended(gateway: next, await gateways[next].send(request, by: deadline)) }
                if request.isRepeatable {
                    group.addTask { [time] in
                        try await time.sleep(for: timeout)
                        return .late(gateway: next)
                    }
                }
            }
            guard !running.isEmpty, let event = try await group.next() else { break }
            try Task.checkCancellation()
            switch event {
            case .late(let gateway): if gateway == latest { latest = nil }
            case .ended(let gateway, let result):
                let silent = running.prefix { $0 != gateway }
                running.removeAll { $0 == gateway }
                if gateway == latest { latest = nil }
                state.withLock { $0.ranking.note(Self.outcome(of: result), of: gateway) }
                switch result {
                case .success(var response):
                    response.passedOver = reasons + silent.map { "\(gateways[$0].url): no response in time" }
                    guard response.isRejection, request.isRepeatable || response.wasNotBegun else {
                        state.withLock { state in for other in silent { state.ranking.note(.failed, of: other) } }
                        return response
                    }
                    (rejection, mayHaveBegun) = (response, mayHaveBegun || !response.wasNotBegun)
                    reasons.append("\(response.url): \(response.status)")
                case .failure(let failure):
                    reasons.append("\(gateways[gateway].url): \(failure.reason)")
                    mayHaveBegun = mayHaveBegun || failure.wasSent
                    guard failure.wasSent, !request.isRepeatable else { continue }
                    throw SiteError(
                        .outcomeUnknown,
                        "\(reasons.joined(separator: "; ")); the request may have taken effect, and has no Idempotency-Key"
                    )
                }
            }
        }
        // The "unprocessed" header promises that a retry is safe. Remove it if any attempt may have taken effect.
        if mayHaveBegun { rejection?.headers.removeAll { $0.name.lowercased() == ServiceResponse.unprocessedHeader } }
        if let rejection { return rejection }
        throw SiteError(
            .unreachable,
            "no site responded: \(reasons.isEmpty ? "the deadline has passed" : reasons.joined(separator: "; "))")
    }

    private func probeIfDue() {
        let due = state.withLock { state -> [Int] in
            guard time.now() >= state.nextProbes else { return [] }
            state.nextProbes = time.now() + settings.probeInterval
            return gateways.indices.filter { state.probing.insert($0).inserted }
        }
        // Probe in detached tasks, so that the current request need not wait for an unresponsive gateway.
        for gateway in due { Task.detached { [self] in await probe(gateway) } }
    }

    private func probe(_ gateway: Int) async {
        let start = time.now()
        let result = await gateways[gateway].send(
            SiteRequest("GET", settings.probePath), by: Deadline(after: Self.probeTimeout, from: start))
        let isMeasured = state.withLock { state in
            state.ranking.note(Self.outcome(of: result), of: gateway, probeTime: time.now() - start)
            state.probing.remove(gateway)
            return state.ranking.hasFavourite || state.probing.isEmpty
        }
        if isMeasured { measured.send() }
    }

    private static func outcome(of result: Result<SiteResponse, GatewayFailure>) -> GatewayRanking.Outcome {
        guard let response = try? result.get(), !response.isRejection else { return .failed }
        return response.remarks.contains { ["minority", "draining"].contains($0) } ? .degraded : .responded
    }
}

extension SiteResponse {
    fileprivate var isRejection: Bool { status == 502 || status == 503 }
    fileprivate var wasNotBegun: Bool { headers.contains { $0.name.lowercased() == ServiceResponse.unprocessedHeader } }
}
