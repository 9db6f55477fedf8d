import ApusConsistency
import ApusCoordination
import ApusPrimitives
import ApusRPC
import ApusResilience
import ApusSiteHealth

extension SiteEndpoint {
    /// The methods that stay available during a simulated outage (`.fail` drill).
    /// The `probe` handler has its own check: during the outage, it responds only to probes from this site.
    private static let drillMethods = [
        EndpointMethods.probe.signature, EndpointMethods.status.signature, EndpointMethods.drill.signature,
    ].map(\.name)

    private var simulatesFailure: Bool { state.withLock { $0.drill?.drill == .fail } }

    var ownMethods: [SiteMethod] {
        [
            SiteMethod(EndpointMethods.probe) { [self] in try pulse(for: $0) },
            SiteMethod(EndpointMethods.report) { [self] _ in currentReport },
            SiteMethod(EndpointMethods.status) { [self] _ in status },
            SiteMethod(EndpointMethods.services) { [self] _ in try await usingStore(instances) },
            SiteMethod(EndpointMethods.drill) { [self] order in
                try await usingStore { try await begin(order.drill) }
                return EndpointMethods.Nothing()
            },
        ] + [settings?.exchange.exposed, registry?.exchange.exposed].compactMap(\.self)
    }

    func handle(_ name: String, _ input: [UInt8], among methods: [String: SiteMethod]) async throws -> [UInt8] {
        guard !simulatesFailure || Self.drillMethods.contains(name) else { throw Problem.downForDrill(endpoint.site) }
        guard let method = methods[name] else {
            throw Problem(status: 501, detail: "The site \(endpoint.site) does not expose \(name.prefix(200)).")
        }
        return try await method.handle(input)
    }

    private func pulse(for probe: EndpointMethods.Probe) throws -> EndpointMethods.Pulse {
        guard !simulatesFailure || probe.from == endpoint.site else { throw Problem.downForDrill(endpoint.site) }
        if probe.from != nil, probe.hasChange { network.activity.relay() }
        return EndpointMethods.Pulse(
            records: network.state.withLock { $0.health.records(at: network.time.now()) },
            drill: state.withLock { $0.drill?.drill }, microseconds: network.microseconds,
            hasChange: network.activity.hasKnownChange)
    }

    private var status: SiteEndpointStatus {
        let drill = state.withLock { $0.drill }
        return SiteEndpointStatus(
            drill: drill?.drill,
            drillMilliseconds: drill.map { max(0, network.microseconds &- $0.microseconds) / 1000 },
            view: network.view, report: currentReport, lastReports: reports.latest,
            failures: network.map.sites.reduce(into: [:]) { $0[$1.name] = network.failure(of: $1.name) })
    }

    private func instances() async throws -> [SiteInstances] {
        let own = try await SiteMirror.instances(under: ServiceInstance.keyPrefix, in: store)
        var sites = [SiteInstances(site: endpoint.site, ageMilliseconds: 0, instances: own)]
        for peer in registry?.progress.peers ?? [] {
            let copied = try await SiteMirror.instances(of: peer.name, in: store)
            sites.append(SiteInstances(site: peer.name, ageMilliseconds: peer.age?.milliseconds, instances: copied))
        }
        return sites
    }

    /// Runs `body`. A store error becomes a 503 with the error's message, instead of an opaque 500.
    private func usingStore<Value>(_ body: () async throws -> Value) async throws -> Value {
        do {
            return try await body()
        } catch let error as CoordinationError {
            throw Problem.unavailable("The coordination store of the site \(endpoint.site) failed: \(error)")
        }
    }
}
