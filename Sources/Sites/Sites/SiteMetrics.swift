import ApusChannels
import ApusConsistency
import ApusPrimitives
import ApusSiteHealth
import Metrics

extension SiteNetwork {
    static let metricsInterval: Duration = .seconds(1)
    private static let conditions: [SiteCondition] = [.up, .starting, .draining, .minority, .down, .unknown]

    /// Records the health of every site as metrics, once per `metricsInterval`, until the task is cancelled.
    func recordMetrics() async {
        repeat {
            let view: SiteView = view
            if let local { Gauge.set("apus_site_has_majority", [("site", local)], to: view.hasMajority ? 1 : 0) }
            for site in view.sites {
                let labels: [(String, String)] = [("site", site.name)]
                for condition in Self.conditions {
                    Gauge.set(
                        "apus_site_condition", labels + [("condition", condition.rawValue)],
                        to: site.condition == condition ? 1 : 0)
                }
                Gauge.set("apus_site_reachable", labels, to: site.isReachable ? 1 : 0)
                Gauge.set("apus_site_load", labels, to: site.load)
                Gauge.set("apus_site_round_trip_seconds", labels, to: site.latency?.seconds)
                Gauge.set("apus_site_clock_offset_seconds", labels, to: site.clockOffset?.seconds)
            }
        } while (try? await time.sleep(for: Self.metricsInterval)) != nil
    }
}

extension SiteEndpoint {
    func recordMetrics() async {
        let start: MonotonicTime = network.time.now()
        repeat {
            let current: SiteDrill? = state.withLock { $0.drill?.drill }
            for drill in [SiteDrill.drain, .fail] {
                let labels: [(String, String)] = [("site", endpoint.site), ("drill", drill.rawValue)]
                Gauge.set("apus_site_drill", labels, to: current == drill ? 1 : 0)
            }
            for copy in currentReport.copies {
                let labels: [(String, String)] = [("site", endpoint.site), ("store", copy.store)]
                Gauge.set("apus_site_unreplicated_keys", labels, to: Double(copy.uncopiedCount))
                for peer in copy.peers {
                    // A peer that was never reached has no `age`. Report our uptime, since 0 would look healthy.
                    let lag: Duration = peer.age ?? network.time.now() - start
                    Gauge.set("apus_site_replication_lag_seconds", labels + [("peer", peer.name)], to: lag.seconds)
                }
            }
        } while (try? await network.time.sleep(for: SiteNetwork.metricsInterval)) != nil
    }
}

extension Gauge {
    fileprivate static func set(_ name: String, _ labels: [(String, String)], to value: Double?) {
        if let value { Gauge(label: name, dimensions: labels).record(value) }
    }
}
