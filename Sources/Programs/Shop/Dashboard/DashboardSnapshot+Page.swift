import ApusApp
import ApusConsole
import Foundation

extension DashboardSnapshot {
    var page: ConsolePage {
        let list = orders.list ?? []
        let problem = orders.problem.map { why in
            "The order service is not responding: \(why)"
                + (orders.list == nil ? "" : ". Showing the last known orders")
        }
        let tiles = HTML.tiles(
            "Recent orders", list.map { $0.tile(now: takenAt) },
            whenEmpty: problem ?? "No orders yet. Place one, and watch its saga here.")
        let warning: HTML = .notice("A partition is not responding, so its orders are not shown", .warning)
        return ConsolePage(
            title: "Services and orders", refresh: .seconds(2),
            content: """
                <p>\(summary)</p>\(if: orders.isPartial, warning)
                \(HTML.tiles("Services", services.map(\.tile), whenEmpty: "No service has registered yet."))
                \(HTML.tiles("Queues", queues, whenEmpty: ""))
                \(list.isEmpty ? nil : problem.map { HTML.notice($0, .warning) })\(tiles)
                """)
    }

    private var summary: HTML {
        let instances = services.flatMap(\.instances)
        let up = instances.count { $0.tone == .good }
        let health =
            up == instances.count ? "All \(up) instances are ready" : "\(up) of \(instances.count) instances are ready"
        let list = orders.list ?? []
        let overdue = list.count { $0.notes?.contains { $0.overdueSince != nil } == true }
        let pending =
            "\(list.count { $0.status == "pending" }) of the last \(list.count) orders pending"
            + (overdue > 0 ? ", \(overdue) overdue" : "")
        return """
            \(HTML.badge(health, up == instances.count && up > 0 ? .good : .bad))
            \(if: !list.isEmpty, .badge(pending, overdue > 0 ? .bad : .plain))
            \(HTML.time(Date(timeIntervalSince1970: Double(takenAt) / 1000)))
            """
    }
}

extension DashboardSnapshot.Service {
    fileprivate var tile: HTML {
        let lines: [HTML] = instances.map { instance in
            """
            <p>\(instance.id) \(HTML.badge(instance.state, instance.tone))<br><small>\(instance.address)</small></p>
            \(instance.detail.map { HTML.remark($0, instance.tone) })
            """
        }
        return .tile(name, caption: instances.count == 1 ? "1 instance" : "\(instances.count) instances", "\(lines)")
    }
}
