import ApusPromQL

/// Who is told of which alerts, and when: `route`, `receivers` and `inhibit_rules` of an Alertmanager file.
public struct AlertRouting: Sendable {
    struct Route {
        /// Alertmanager's key: the matchers from the root to here.
        var key = "{}"
        var matchers = AlertMatchers([])
        var receiver = ""
        /// Nil for all labels.
        var groupBy: [String]? = []
        var groupWait: Int64 = 30_000
        var groupInterval: Int64 = 300_000
        var repeatInterval: Int64 = 14_400_000
        var continues = false
        var children: [Route] = []

        /// The deepest routes that match: of siblings the first, and those after one that continues.
        func destinations(of labels: Labels) -> [Route] {
            guard matchers.matches(labels) else { return [] }
            var found: [Route] = []
            for child in children {
                let own = child.destinations(of: labels)
                found += own
                if !own.isEmpty, !child.continues { break }
            }
            return found.isEmpty ? [self] : found
        }

        func groupLabels(of labels: Labels) -> Labels { groupBy.map { labels.filter($0.contains) } ?? labels }
    }

    struct Inhibition {
        let source: AlertMatchers
        let target: AlertMatchers
        let equal: [String]
    }

    /// Tells nobody: alerts are only shown and logged.
    public static let none = AlertRouting(root: nil, receivers: [:], inhibitions: [])

    let root: Route?
    let receivers: [String: [Integration]]
    let inhibitions: [Inhibition]
}
