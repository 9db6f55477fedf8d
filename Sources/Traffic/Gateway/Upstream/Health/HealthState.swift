import ApusTraffic

struct HealthState: Hashable, Sendable {
    /// Whether the endpoint is healthy; nil while that is unknown.
    private(set) var isHealthy: Bool?
    private(set) var failure: String?
    /// How many probe results in a row have disagreed with `isHealthy`; nil before the first probe has ended.
    private var streak: Int?

    /// Starts with the endpoint's last known health, if any, until the first probe has a result.
    init(inheriting previous: HealthState? = nil) {
        isHealthy = previous?.isHealthy
        failure = previous?.failure
    }

    mutating func record(failure: String?, by check: UpstreamHealthCheck) {
        let passed = failure == nil
        self.failure = failure
        if let streak, passed != isHealthy, streak + 1 < (passed ? check.healthyThreshold : check.unhealthyThreshold) {
            self.streak = streak + 1
        } else {
            isHealthy = passed
            streak = 0
        }
    }

    var summary: String {
        guard let isHealthy else { return "not checked yet" }
        return (isHealthy ? "healthy" : "unhealthy") + (failure.map { " (the last probe failed: \($0))" } ?? "")
    }
}
