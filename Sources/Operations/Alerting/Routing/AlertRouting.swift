import ApusPromQL
import Logging

/// The contents of an Alertmanager file, which decide who is notified of which alerts, when and how.
package struct AlertRouting: Sendable {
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
        /// Child routes inherit neither the mute intervals nor the active intervals.
        var muteIntervals: [CalendarInterval] = []
        /// The intervals in which the route notifies; nil means always.
        var activeIntervals: [CalendarInterval]?

        func isMuted(at time: Int64) -> Bool {
            muteIntervals.contains { $0.contains(time) } || activeIntervals?.contains { $0.contains(time) } == false
        }

        /// Returns the deepest matching routes. The first matching sibling ends the search, unless it has `continue`.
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

    /// Notifies nobody: alerts are only shown and logged.
    package static let none = AlertRouting(root: nil, receivers: [:], inhibitions: [])

    let root: Route?
    let receivers: [String: [Integration]]
    let inhibitions: [Inhibition]
    /// The parts of the file that are ignored or will fail, each as `file:line: message`.
    package internal(set) var warnings: [String] = []

    func logWarnings(to logger: Logger) {
        for warning in warnings {
            logger.warning("the routing file has a problem", metadata: ["problem": "\(warning)"])
        }
    }

    /// Returns whether time intervals mute a group. Routes with the same matchers and receiver share their groups.
    func mutes(groupKey: String, receiver: String, of labels: Labels, at time: Int64) -> Bool {
        let routes: [Route] = (root?.destinations(of: labels) ?? []).filter {
            $0.receiver == receiver && "\($0.key):\($0.groupLabels(of: labels))" == groupKey
        }
        return !routes.isEmpty && routes.allSatisfy { $0.isMuted(at: time) }
    }
}
