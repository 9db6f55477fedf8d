import ApusCoordination
import ApusPlacement
import ApusPrimitives
import ApusResilience
import Testing

@testable import ApusRPC

@Suite struct LocalPreferenceTests {
    /// Returns the IDs that 200 calls choose among "local" in zone "a" and "remote" in zone "b".
    private func chosen(
        _ configuration: EndpointTable.Configuration = .init(), prefersLocal: Bool = true, remoteWeight: Int = 100,
        localOutcome: EndpointTable.Outcome = .success, isRetry: Bool = false
    ) throws -> Set<String> {
        let endpoint = LocalEndpoint([])
        defer { endpoint.close() }
        let local = ServiceInstance(
            service: "api", id: "local", host: "127.0.0.1", port: 1, zone: "a",
            metadata: [LocalEndpoint.metadataKey: endpoint.token])
        var remote = ServiceInstance(service: "api", id: "remote", host: "127.0.0.1", port: 2, zone: "b")
        remote.weight = remoteWeight
        var endpoints = ClientEndpoints(configuration, seed: 1)
        let now = TimeSource.continuous.now()
        func pick(_ number: Int, besides tried: [EndpointTable.ID]) throws -> ClientEndpoints.Lease {
            let routing = ClientCall.Routing(key: "\(number)", prefersLocal: prefersLocal)
            let picked = try endpoints.pick(from: [local, remote], routing, besides: tried, at: now)
            let lease = try #require(picked)
            _ = endpoints.finish(lease, lease.local == nil ? .success : localOutcome, at: now)
            return lease
        }
        return Set(
            try (0..<200).map { number in
                let first = try pick(number, besides: [])
                return try (isRetry ? pick(number, besides: [first.endpoint.id]) : first).instance.id
            })
    }

    @Test func `an instance in this process gets the calls while it is healthy`() throws {
        #expect(try chosen() == ["local"])
        #expect(try chosen(isRetry: true) == ["remote"])
        #expect(try chosen(localOutcome: .failure) == ["local", "remote"])
        #expect(try chosen(prefersLocal: false) == ["local", "remote"])
    }

    @Test func `weights, keys, zones and other balancers take precedence`() throws {
        #expect(try chosen(remoteWeight: 200).contains("remote"))
        #expect(try chosen(.init(balancing: .consistentHash)) == ["local", "remote"])
        #expect(try chosen(.init(balancing: .roundRobin)) == ["local", "remote"])
        #expect(try chosen(.init(zone: ZonePreference("b"))) == ["remote"])
    }
}
