import ApusPrimitives

package struct CanaryProgress: Codable, Hashable, Sendable {
    /// The number of times that an operator has resumed the canary.
    package var attempt: Int = 0
    package var passedSteps: Int = 0
    package var isStopped: Bool = false
    package var reason: String = ""

    package init() {}

    /// Returns whether this replaces `other`. A later attempt wins, then a stop, then a later step, so gateways
    /// converge regardless of the order of updates.
    package func supersedes(_ other: Self) -> Bool {
        (attempt, isStopped ? 1 : 0, passedSteps) > (other.attempt, other.isStopped ? 1 : 0, other.passedSteps)
    }
}

extension CanaryPlan {
    /// Identifies the plan's definition. It must be the same in every process and in later releases, or an upgrade
    /// would resume stopped canaries.
    package var fingerprint: String {
        func listed(_ labels: [String: String]) -> String {
            labels.map { "\($0)=\($1)" }.sorted().joined(separator: ",")
        }
        let source: String =
            switch mirror.cluster.source {
            case .registry(let service, let labels): "\(service) \(listed(labels))"
            case .fixed(let endpoints): endpoints.map(\.address).sorted().joined(separator: ",")
            }
        let body: String =
            switch mirror.body {
            case .ignored: "status"
            case .exact: "bytes"
            case .json(let ignored): "json " + ignored.sorted().joined(separator: ",")
            }
        let numbers: [Double] = [mirror.share, maxExtraErrors, maxSlowdown, maxDifferences]
        let counts: [Int64] = [
            interval.nanoseconds, latencySlack.nanoseconds, Int64(minimumRequests), mirror.includesWrites ? 1 : 0,
        ]
        let parts: [String] =
            numbers.map { String($0.bitPattern) } + counts.map { String($0) } + steps.map { String($0) }
        return ([source, body, revision] + parts).joined(separator: "\n")
    }
}
