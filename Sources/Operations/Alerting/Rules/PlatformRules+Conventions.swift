import ApusObservability

/// The parts of the rules for services with other SDKs. Each is one line of PromQL.
extension PlatformRules {
    /// Such SDKs export once a minute, so two minutes do not always hold two samples.
    private static let errorWindow: String = "3m"

    /// The share of failed requests where it is above 5 %, by `service`.
    static var foreignErrorRate: String {
        let shares: [String] = CallConvention.servers.map { convention in
            errorShare(convention, by: "job", convention.nameLabels.map { "\($0)!~\"/livez|/readyz|/metrics\"" })
        }
        return "max by (service) (\(namingService(shares.joined(separator: " or "))))"
    }

    /// The share of failed calls where it is above 5 %, by `service` and `peer`. Only spans name the peer.
    static var foreignCallErrorRate: String {
        let shares: [String] = CallConvention.clients.filter { $0.protocolName == nil }.map {
            errorShare($0, by: "job, peer", [])
        }
        return "max by (service, peer) (\(namingService(shares.joined(separator: " or "))))"
    }

    /// Returns the 99th percentile in seconds where it is above 1, by `service` and by `label` for the route.
    static func foreignLatency(of protocolName: String, by label: String) -> String {
        let quantiles: [String] = CallConvention.servers.filter { $0.protocolName ?? protocolName == protocolName }.map
        { convention in
            let matchers: [String] = convention.protocolName == nil ? ["protocol=\"\(protocolName)\""] : []
            let by: String = convention.nameLabels.joined(separator: ", ")
            var query: String =
                "histogram_quantile(0.99, sum by (job, \(by), le) (\(convention.rate("_bucket", matchers, over: "5m"))))"
            if convention.unitsPerSecond != 1 { query += " / \(convention.unitsPerSecond)" }
            for name in convention.nameLabels.reversed() where name != label {
                query = "label_replace(\(query), \"\(label)\", \"$1\", \"\(name)\", \"(.+)\")"
            }
            return query + " > 1"
        }
        return "max by (service, \(label)) (\(namingService(quantiles.joined(separator: " or "))))"
    }

    private static func errorShare(_ convention: CallConvention, by labels: String, _ matchers: [String]) -> String {
        let failed: String = convention.rate("_count", matchers, over: errorWindow, onlyFailed: true)
        let all: String = convention.rate("_count", matchers, over: errorWindow)
        return "sum by (\(labels)) (\(failed)) / sum by (\(labels)) (\(all)) > 0.05"
    }

    /// Sets `service` to the `job` without its namespace.
    private static func namingService(_ query: String) -> String {
        "label_replace(\(query), \"service\", \"$1\", \"job\", \"(?:[^/]*/)?(.*)\")"
    }
}
