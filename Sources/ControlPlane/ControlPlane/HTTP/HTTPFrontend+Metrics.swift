import ApusEtcdAPI
import ApusKV
import ApusNode
import ApusObservability
import ApusPrimitives
import ApusRaft
import NIOCore
import NIOHTTP1

extension HTTPFrontend {
    /// Serves `/metrics`: the process's metrics (`apus_…`, `grpc_server_…`, `process_…`), and the member's metrics
    /// under etcd's names, so that etcd's dashboards and alerts keep working.
    func metrics() async -> HTTPResponse {
        var text = MetricsText()
        if let status = try? await member.node.status { write(status, to: &text) }
        let machine: String? = try? await member.readLocally { self.exposition(of: $0) }
        let body = text.text + (machine ?? "") + (ApusObservability.current?.exposition() ?? "")
        return HTTPResponse(.ok, type: PrometheusRegistry.contentType, ByteBuffer(string: body))
    }

    private func write(_ status: NodeStatus, to text: inout MetricsText) {
        let standing = status.raft.standing
        text.gauge("etcd_server_has_leader", "Whether a leader exists.", standing.leader == nil ? 0 : 1)
        text.gauge("etcd_server_is_leader", "Whether this member is the leader.", standing.role == .leader ? 1 : 0)
        text.counter(
            "etcd_server_leader_changes_seen_total", "Leader changes seen by this member.",
            Int64(status.leaderChanges))
        text.counter(
            "etcd_server_proposals_committed_total", "Committed proposals.",
            Int64(clamping: status.raft.commitIndex.rawValue))
        text.counter(
            "etcd_server_proposals_applied_total", "Applied proposals.",
            Int64(clamping: status.appliedIndex.rawValue))
        text.gauge("etcd_server_proposals_pending", "Pending proposals and reads.", Int64(status.waiting))
        text.counter(
            "etcd_server_proposals_failed_total", "Failed proposals, including timeouts.",
            member.failedProposals.withLock { $0 })
        let counts = counts.withLock { $0 }
        text.counter("etcd_server_health_success", "Successful /health checks.", counts.healthy)
        text.counter("etcd_server_health_failures", "Failed /health checks.", counts.unhealthy)
        text.gauge("etcd_server_id", "This member's ID.", 1, [("server_id", member.id.hex)])
        text.gauge(
            "etcd_server_version", "Compatible etcd version of this member.", 1,
            [("server_version", EtcdVersion.server)])
        text.gauge(
            "etcd_cluster_version", "Compatible etcd version of the cluster.", 1,
            [("cluster_version", String(EtcdVersion.cluster.dropLast(2)))])
        // Without a quota, omit the gauge. A value of 0 would trigger alerts that divide the data size by the quota.
        if let quota = member.settings.effectiveQuotaBytes {
            text.gauge("etcd_server_quota_backend_bytes", "Storage quota in bytes.", quota)
        }
        text.gauge("etcd_disk_defrag_inflight", "Always 0, because defragmentation is not needed.", 0)
        let view = member.view
        text.gauge(
            "etcd_mvcc_db_total_size_in_bytes", "Size of the data in bytes, including the history.", view.storedBytes)
        text.gauge(
            "etcd_mvcc_db_total_size_in_use_in_bytes", "Same as etcd_mvcc_db_total_size_in_bytes.", view.storedBytes)
        text.gauge(
            "etcd_debugging_mvcc_db_total_size_in_bytes",
            "Same as etcd_mvcc_db_total_size_in_bytes; the name in etcd 3.3.", view.storedBytes)
    }

    /// Returns the metrics of the store and its watches in Prometheus' text format. Call it on the node's event loop.
    private func exposition(of machine: ControlMachine) -> String {
        let store: KVStore = machine.store
        let isLearner: Bool = machine.cluster[member.id]?.isLearner == true
        var text = MetricsText()
        text.gauge("etcd_server_is_learner", "Whether this member is a learner.", isLearner ? 1 : 0)
        text.gauge("etcd_debugging_mvcc_keys_total", "Number of keys.", Int64(store.count))
        text.gauge("etcd_debugging_mvcc_current_revision", "Current revision.", store.revision.rawValue)
        text.gauge(
            "etcd_debugging_mvcc_compact_revision", "Revision of the last compaction.", store.compactedRevision.rawValue
        )
        text.gauge("etcd_debugging_mvcc_watcher_total", "Number of watches on this member.", Int64(watches.watchCount))
        text.gauge("etcd_debugging_mvcc_watch_stream_total", "Number of watch streams.", Int64(watches.streamCount))
        text.gauge("apus_leases", "Number of leases.", Int64(store.leaseCount))
        return text.text
    }
}

/// Writes Prometheus' text format, for values that are computed at scrape time.
struct MetricsText {
    private(set) var text = ""

    mutating func gauge(_ name: String, _ help: String, _ value: Int64, _ labels: [(String, String)] = []) {
        add(name, "gauge", help, value, labels)
    }

    mutating func counter(_ name: String, _ help: String, _ value: Int64) {
        add(name, "counter", help, value, [])
    }

    private mutating func add(
        _ name: String, _ type: String, _ help: String, _ value: Int64, _ labels: [(String, String)]
    ) {
        let pairs = labels.map { "\($0.0)=\"\($0.1)\"" }.joined(separator: ",")
        text += "# HELP \(name) \(help)\n# TYPE \(name) \(type)\n\(name)\(pairs.isEmpty ? "" : "{\(pairs)}") \(value)\n"
    }
}
