import ApusDeployment
import ApusText
import Foundation

/// A line for each instance, and for each service that has none.
struct DeploymentTable {
    private let rows: [[String]]

    init(_ services: [DeployedService]) {
        let titles = [
            "SERVICE", "READY", "INSTANCE", "STATE", "AGE", "RESTARTS", "REVISION", "PROCESS", "ADDRESS", "LAST END",
        ]
        rows = [titles] + services.flatMap(Self.rows)
    }

    var text: String { TextTable.lines(rows, textColumns: .max).joined(separator: "\n") }

    private static func rows(of service: DeployedService) -> [[String]] {
        let head = [service.name, "\(service.instances.count { $0.state == .ready })/\(service.replicas)"]
        guard !service.instances.isEmpty else { return [head + ["-", service.replicas == 0 ? "stopped" : "waiting"]] }
        return service.instances.map { instance in
            let cells: [String?] = [
                instance.name, instance.state.rawValue, instance.started.map(age), "\(instance.restarts)",
                instance.revision,
                instance.process?.description, instance.address, instance.lastEnd,
            ]
            return head + cells.map { $0 ?? "-" }
        }
    }

    private static func age(since start: Date) -> String {
        let seconds = max(0, Int(-start.timeIntervalSinceNow))
        let (name, length) = [("d", 86_400), ("h", 3600), ("m", 60)].first { seconds >= 2 * $0.1 } ?? ("s", 1)
        return "\(seconds / length)\(name)"
    }
}
