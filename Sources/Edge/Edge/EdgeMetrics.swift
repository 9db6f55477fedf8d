import ApusFleet
import ApusRuntime
import Metrics

/// The metrics of nodes and centers. Gauges are sampled, so syncs and reads record nothing.
enum EdgeMetrics {
    private static let interval: Duration = .seconds(1)

    /// Samples a node until the task is cancelled.
    static func follow(_ uplink: EdgeUplink, serving listener: EdgeListener) async {
        var dropped: Int = 0
        repeat {
            let status: UplinkStatus = uplink.status
            set("apus_edge_uplink_connected", status.isConnected ? 1 : 0)
            set("apus_edge_devices", listener.count)
            set("apus_edge_queued_reports", status.queued)
            set("apus_edge_disk_full", status.isDiskFull ? 1 : 0)
            set("apus_edge_model_version", status.model ?? 0)
            set("apus_edge_model_rejected", status.rejection == nil ? 0 : 1)
            Counter(label: "apus_edge_dropped_reports_total").increment(by: max(0, status.dropped - dropped))
            dropped = status.dropped
        } while (try? await Task.sleep(for: interval)) != nil
    }

    static func counting(_ reports: Int, _ store: () async throws -> Void) async throws {
        var outcome: String = "rejected"
        defer { Counter(label: "apus_edge_reports_total", dimensions: [("outcome", outcome)]).increment(by: reports) }
        try await store()
        outcome = "accepted"
    }

    /// - Parameter census: the statistics of this center only, so that a sum over centers counts each node once.
    static func record(_ census: FleetCensus, in state: FleetState) {
        // An alert on the increase would miss the first rejections if the series began only with them.
        Counter(label: "apus_edge_reports_total", dimensions: [("outcome", "rejected")]).increment(by: 0)
        set("apus_edge_fleet_nodes", census.nodes)
        set("apus_edge_fleet_outdated_nodes", census.nodes - census.current)
        set("apus_edge_fleet_devices", census.devices)
        set("apus_edge_fleet_queued_reports", census.queued)
        set("apus_edge_fleet_dropped_reports", census.dropped)
        set("apus_edge_fleet_full_disks", census.fullDisks)
        set("apus_edge_fleet_rejecting_nodes", census.rejections.values.reduce(0, +))
        set("apus_edge_fleet_stable_model_version", state.copy.stable?.version ?? 0)
        set("apus_edge_fleet_canary_model_version", state.copy.trial?.version ?? 0)
    }

    /// Records the time at startup and after each sync with the store. A Boolean gauge would miss a store that hangs.
    static func recordStoreContact() {
        set("apus_edge_store_contact_timestamp_seconds", Int(WallClock.system.seconds))
    }

    private static func set(_ name: String, _ value: Int) { Gauge(label: name).record(value) }
}
