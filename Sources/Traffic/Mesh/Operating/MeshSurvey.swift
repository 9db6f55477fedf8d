package import ApusAuthorization
package import ApusCoordination
import ApusHTTP
import ApusKV
import ApusPrimitives
package import ApusResilience
package import ApusSecurity
import Foundation

/// A status snapshot of the mesh: the stored policies, the workloads' reports and the registry.
package struct MeshSurvey: Sendable {
    /// The time to wait for fresh reports: two ticks of the reporters, and time for their writes.
    package static let answerTime = Duration.milliseconds(2500)
    static let pageSize = 500

    package let stored: StoredPolicies.Listing
    let reports: [WorkloadReport]
    let instances: [ServiceInstance]
    /// The time of the snapshot, in seconds since 1970.
    let now: Int64
    private let requestRevision: Revision

    /// Asks the workloads for fresh reports, and waits `answerTime` for them.
    ///
    /// - Throws: `CoordinationError`.
    package init(store: any CoordinationStore, time: TimeSource = .continuous, clock: WallClock = .system) async throws
    {
        requestRevision = try await store.put(MeshKeys.reportRequest, .empty)
        try await time.sleep(for: Self.answerTime)
        stored = try await StoredPolicies(store: store).list()
        reports = try await Self.values(under: MeshKeys.reports, in: store)
        instances = try await Self.values(under: ServiceInstance.keyPrefix, in: store)
        now = clock.seconds
    }

    var running: [WorkloadReport] { reports.filter { !$0.hasStopped } }
    package var runningCount: Int { running.count }

    /// Returns a sentence for each plaintext caller within `window` that `policies` would newly reject.
    package func leftOut(by policies: [MeshPolicy], within window: Duration) -> [String] {
        let peers = policies.filter { $0.kind == .peerAuthentication }
        let before = stored.documents.map(\.policy).filter { $0.kind == .peerAuthentication }
        return clearCalls(within: window) { report, caller in
            // No policy can name port 0, so it gets the workload's general mode.
            func isStrict(_ all: [MeshPolicy]) -> Bool {
                PeerModes(all, for: report.workload).strictPolicy(port: caller.port ?? 0) != nil
            }
            return report.followsStore && isStrict(peers) && !isStrict(before)
        }
    }

    /// The running workloads of a namespace, or of the mesh, whose policies come from files.
    package func followersOfFiles(in namespace: String) -> [String] {
        let all = running.filter { !$0.followsStore && [$0.namespace, MeshWorkload.rootNamespace].contains(namespace) }
        return Set(all.map(\.title)).sorted()
    }

    /// One sentence for each caller, workload and port, whatever the number of instances.
    func clearCalls(
        within window: Duration, where isWanted: (WorkloadReport, WorkloadReport.ClearCaller) -> Bool
    ) -> [String] {
        let services = Dictionary(grouping: instances.filter { !$0.isInMesh }, by: \.host)
            .mapValues { Set($0.map(\.service)).sorted().abridged }
        var calls: [String: WorkloadReport.ClearCaller] = [:]
        for report in reports {
            // A report written in response to this snapshot's request is fresh, whatever the workload's clock says.
            let age = report.answers >= requestRevision.rawValue ? 0 : max(0, Double(now) - Double(report.madeAt))
            for var caller in report.clearCallers {
                let secondsAgo = Double(caller.secondsAgo) + age
                guard (0...window.seconds).contains(secondsAgo), isWanted(report, caller) else { continue }
                let who = caller.address.map { $0 + (services[$0].map { " (the address of \($0))" } ?? "") }
                let key =
                    "\(who ?? "a group of other addresses") calls \(report.title)\(caller.port.map { ":\($0)" } ?? "")"
                caller.secondsAgo = min(Int64(secondsAgo), calls[key]?.secondsAgo ?? .max)
                caller.calls &+= calls[key]?.calls ?? 0
                calls[key] = caller
            }
        }
        return calls.sorted { $0.key < $1.key }.map { key, caller in
            "\(key) in plaintext\(caller.wasRefused ? " and is rejected" : ""): \(caller.calls) call\(caller.calls == 1 ? "" : "s"), "
                + "the last \(caller.secondsAgo) s ago"
        }
    }

    /// Skips values that cannot be decoded.
    private static func values<Value: Decodable>(
        under prefix: Bytes, in store: any CoordinationStore
    ) async throws -> [Value] {
        let decoder = JSONDecoder()
        var (values, range) = ([Value](), KeyRange.prefix(prefix))
        while true {
            let page = try await store.range(RangeRequest(range, limit: pageSize))
            values += page.kvs.compactMap { try? decoder.decode(Value.self, from: Data($0.value.array)) }
            guard page.more, let last = page.kvs.last else { return values }
            range = KeyRange(start: last.key + Bytes([0]), end: range.end)
        }
    }
}

extension ServiceInstance {
    var isInMesh: Bool { metadata[MutualTLS.metadataKey]?.isEmpty == false }
}
