import ApusEtcdAPI
import ApusNode
import ApusObservability
import ApusPrimitives
import ApusRaft
import Metrics
import NIOCore
import NIOHTTP1

struct HealthCounts: Sendable {
    var healthy: Int64 = 0
    var unhealthy: Int64 = 0
}

extension HTTPFrontend {
    /// Serves `/health` in etcd 3.5's format: JSON whose `health` is the string "true", or "false" with status 503.
    func health(_ request: HTTPRequest) async -> HTTPResponse {
        let reason = await unhealthyReason(
            excluding: request.queryValues("exclude"), serializable: request.queryValues("serializable").first == "true"
        )
        counts.withLock { counts in
            if reason == nil { counts.healthy += 1 } else { counts.unhealthy += 1 }
        }
        let text = "{\"health\":\"\(reason == nil)\",\"reason\":\(JSONText.quoted(reason ?? ""))}"
        if reason != nil { return .text(.serviceUnavailable, text + "\n") }
        return HTTPResponse(.ok, type: "text/plain; charset=utf-8", ByteBuffer(string: text))
    }

    private func unhealthyReason(excluding alarms: [String], serializable: Bool) async -> String? {
        do throws(EtcdError) {
            let raised = try await member.readLocally { $0.alarms.names }
            if let alarm = raised.first(where: { !alarms.contains($0) }) { return "ALARM \(alarm)" }
            if member.storage.isFull, !alarms.contains("NOSPACE") { return "DISK FULL" }
            if !serializable, member.node.standing.leader == nil { return "RAFT NO LEADER" }
            if !serializable { try await member.read(linearizable: true) { _ in } }
            return nil
        } catch {
            return "RANGE ERROR:\(error.message)"
        }
    }

    /// Serves `/livez` and `/readyz`. Lists the checks on failure or with `?verbose`; `?exclude=` skips a check.
    func readiness(_ checks: [ReadinessCheck], _ request: HTTPRequest) async -> HTTPResponse {
        let excluded = Set(request.queryValues("exclude"))
        let probe: String = request.path.hasPrefix("/livez") ? "livez" : "readyz"
        var lines = ""
        var isGood = true
        for check in checks where !excluded.contains(check.rawValue) {
            do {
                try await check.run(member)
                lines += "[+]\(check.rawValue) ok\n"
                Self.record(check, of: probe, isGood: true)
            } catch {
                Self.record(check, of: probe, isGood: false)
                lines += "[-]\(check.rawValue) failed: \((error as? EtcdError)?.message ?? "\(error)")\n"
                isGood = false
            }
        }
        if !isGood { return .text(.serviceUnavailable, lines + "\n") }
        return .text(.ok, (request.queryValues("verbose").isEmpty ? "" : lines) + "ok\n")
    }

    private static func record(_ check: ReadinessCheck, of probe: String, isGood: Bool) {
        let factory: any MetricsFactory = ApusObservability.lateBoundMetrics
        let labels: [(String, String)] = [("name", check.rawValue), ("type", probe)]
        let status: (String, String) = ("status", isGood ? "success" : "error")
        Gauge(label: "etcd_server_healthcheck", dimensions: labels, factory: factory).record(isGood ? 1 : 0)
        Counter(label: "etcd_server_healthchecks_total", dimensions: labels + [status], factory: factory).increment()
    }
}
