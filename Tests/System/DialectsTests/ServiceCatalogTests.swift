import ApusCoordination
import ApusKV
import ApusPrimitives
import ApusRPC
import Foundation
import TestSupport
import Testing

@testable import ApusDialects

@Suite struct ServiceCatalogTests {
    @Test func `each API and native services find the instances of the others, and drain them`() async throws {
        try await DialectBench.run(time: ManualTime()) { bench in
            let registry = ServiceRegistry(store: bench.store, leaseTTLSeconds: 3600, logger: DialectBench.logger)
            let native = ServiceInstance(service: "web", id: "n", host: "127.0.0.1", port: 80)
            try await registry.register(native)
            try await bench.registerWithConsul("c", check: ["TTL": "1h", "Status": "passing"])
            try await bench.registerWithEureka("e")
            func expect(_ callable: [String], _ statuses: [JSONValue]) async throws {
                try await eventually {
                    try await bench.passing() == callable && bench.directory.instances(of: "web").map(\.id) == callable
                }
                #expect(
                    try await bench.json("/eureka/apps/WEB")["application"]["instance"].elements.map { $0["status"] }
                        == statuses)
            }
            try await expect(["c", "e", "n"], ["UP", "UP", "UP"])
            try await bench.put("/v1/agent/check/fail/service:c")
            try await bench.put("/eureka/apps/WEB/n/status?value=OUT_OF_SERVICE")
            try await expect(["e"], ["DOWN", "UP", "OUT_OF_SERVICE"])
            try await bench.put("/v1/agent/service/maintenance/e?enable=true")
            try await bench.registerWithEureka("e")
            try await bench.put("/v1/agent/service/maintenance/n?enable=false")
            try await expect(["n"], ["DOWN", "OUT_OF_SERVICE", "UP"])
            try await registry.deregister(native)
            try await expect([], ["DOWN", "OUT_OF_SERVICE"])
        }
    }

    @Test func `a replica that cannot catch up reports an error`() async throws {
        try await DialectBench.run { bench in
            try await bench.registerWithConsul("a")
            let stuck = ServiceCatalog(store: bench.store, time: bench.catalog.time, logger: DialectBench.logger)
            let problem = await #expect(throws: Problem.self) { try await stuck.catchUp(within: .milliseconds(1)) }
            #expect(problem?.status == 503)
        }
    }

    @Test func `an instance that a list lacks stays until its deletion is replayed`() {
        var replica = CatalogReplica()
        let known = Registration(ServiceInstance(service: "s", id: "a", host: "h", port: 1), dialect: "consul")
        replica.list(
            [.registration(known.key, known), .writeCount(5)], at: Revision(10), lostHistory: false, now: .zero)
        var restored = replica
        replica.list([.writeCount(6)], at: Revision(20), lostHistory: false, now: .zero)
        #expect(replica.table[known.key] == known && replica.doubts[known.key]?.isLost == false)
        replica.apply(.registration(known.key, nil), at: Revision(15), now: .zero)
        #expect(replica.table.count == 0 && replica.doubts.isEmpty)

        // The revision jumps, as after a restore that bumps it.
        restored.list([.writeCount(4)], at: Revision(1_000_000), lostHistory: false, now: .zero)
        #expect(restored.doubts[known.key]?.isLost == true)
    }

    @Test func `among many instances, a change reaches each of many watchers`() async throws {
        let (instances, watchers) = (Search.count(500, of: 10_000), Search.count(100, of: 1000))
        try await DialectBench.run { bench in
            try await (0..<instances).concurrently { number in
                let instance = ServiceInstance(service: "s\(number / 10)", id: "\(number)", host: "127.0.0.1", port: 80)
                let check = HealthCheck(id: "beat", .ttl(.seconds(3600)), status: .passing)
                try await bench.catalog.register(Registration(instance, dialect: "test", checks: [check]))
            }
            let index = try await bench.consulIndex(of: "/v1/health/service/web")
            async let notified: Void = (0..<watchers).concurrently(width: watchers) { _ in
                let found = try await bench.passing("&index=\(index)")
                #expect(found == ["a"])
            }
            try await eventually { bench.catalog.waiters.count == watchers }
            try await bench.registerWithConsul("a")
            try await notified
            #expect(
                try await bench.json("/v1/catalog/services").members.count { $0.key.hasPrefix("s") } == instances / 10)
        }
    }
}
