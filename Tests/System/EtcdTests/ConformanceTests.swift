import ApusCoordination
import ApusPrimitives
import CoordinationConformance
import TestSupport
import TestTiers
import Testing

@testable import ApusEtcd

/// Runs the conformance checks of stores against a real etcd and `apus server`, with one member and with three.
@Suite(.tags(.system)) struct ConformanceTests {
    @Test(.tags(.prove), .timeLimit(.minutes(5)), arguments: [1, 3].prefix(Search.count(1, of: 2)))
    func etcd(members: Int) async throws {
        try await Self.check(EtcdServer(.etcd(), count: members))
    }

    @Test(.timeLimit(.minutes(5)), arguments: [1, 3].prefix(Search.count(1, of: 2)))
    func apus(members: Int) async throws {
        try await Self.check(EtcdServer(.apus(), count: members))
    }

    /// Runs all checks in sequence on one control plane.
    static func check(_ server: EtcdServer) async throws {
        try await EtcdStore.with(server.endpoints) { store in
            for (index, check) in CoordinationConformance.checks.enumerated() {
                let subject = CoordinationConformance.Subject(store: store, prefix: Bytes("check-\(index)/")) {
                    try await letRealTimePass($0)
                }
                do {
                    try await check.body(subject)
                } catch {
                    Issue.record("\(check): \(error)")
                }
            }
        }
    }
}

/// Waits in real time, because a test cannot advance the clock of a real store.
func letRealTimePass(_ duration: Duration) async throws {
    let end = ContinuousClock.now + duration
    try await eventually { ContinuousClock.now >= end }
}
