import Foundation
import TestSupport

/// The server that is compared with etcd, normally `apus server`. With `APUS_COMPAT_SELF` it is a second etcd, which
/// shows that the tests expect only behaviour that etcd has.
enum Contender {
    static let isEtcd = ProcessInfo.processInfo.environment["APUS_COMPAT_SELF"] != nil

    static func program() throws -> EtcdProgram { try isEtcd ? .etcd() : .apus() }

    /// Password hashing is cheap because it is not under test. The heartbeat interval is long because Apus steps down
    /// when a sync takes ten heartbeats, which restarts all leases and so changes their order.
    static let flags = ["--bcrypt-cost", "4", "--log-level", "error", "--heartbeat-interval", "200"]

    /// The cluster sizes for tests that run once for each size.
    static let nodes = [1]

    /// The cases that the clients run. An empty list means all.
    static let goCases: [String] = []
    static let pythonCases: [String] = []

    static func server(count: Int = 1) async throws -> EtcdServer {
        try await EtcdServer(program(), count: count, flags: flags)
    }
}
