public import ApusApp
import ApusCoordination
import ApusPrimitives
import ApusText
import Foundation

/// A process, or a whole cluster, that has become ready.
public struct Opening: Sendable {
    /// The settings of the process, or those that the processes of the cluster share.
    public let settings: RuntimeSettings
    /// The addresses for clients. There are none if this process lacks the gateway or a component.
    public internal(set) var urls: [String] = []
    /// The instances with the addresses of their private ports.
    public internal(set) var instances: [(id: String, url: String)] = []

    /// The lists of the instances, under their headings.
    var lists: [String] = []
    var notes: [String] = []
    private let noun: String

    init(_ plan: RunPlan, isPartitioned: Bool, logs: [ServiceInstance]) {
        settings = plan.runtime
        noun = plan.layout.terms.deployment
        notes = logs.map {
            "The queue of \($0.id): apus ctl topic lag --broker \($0.id)@\(HostPort(host: $0.host, port: $0.port))"
        }
        if plan.parts != [RunPlan.gateway] {
            notes.append(
                "Private ports and queues require the output of `\(plan.app.name) secret`, as a bearer token or in APUS_SECRET."
            )
        }
        guard isPartitioned else { return }
        let name: String = plan.app.name
        notes.append(
            "The data is partitioned: `\(name) partitions` lists the partitions, and `\(name) reshard` adds or removes some."
        )
    }

    /// Waits until the components of a process are ready.
    ///
    /// - Parameter publicPort: nil for a process whose gateway is in another one.
    init(_ plan: RunPlan, runtime: AppRuntime, publicPort: Int?) async throws {
        try await runtime.waitUntilReady()
        var logs: [ServiceInstance] = []
        for log in runtime.eventLogs { logs.append(try await log.registration) }
        self.init(plan, isPartitioned: runtime.data.isPartitioned, logs: logs)
        for host in runtime.hosts { instances.append((host.id, try await host.boundAddress.url)) }
        for own in settings.instances {
            instances += runtime.directory.instances(of: own.component)
                .filter { instance in instance.partition.map { "\(own.id)-p\($0.number)" } == instance.id }
                .map { ($0.id, AppProcess.url(host: $0.host, port: $0.port)) }
        }
        if let url = publicPort.map(plan.port.localURL), let last = settings.instances.last {
            if plan.app.components.allSatisfy({ plan.parts.contains($0.name) }) {
                urls = [url]
            } else {
                instances.append((plan.hasGateway ? last.id : RunPlan.publicName(of: plan.app.name), url))
            }
        }
        add(urls.isEmpty ? "Part of the \(noun) is running" : "Services", instances.map { [$0.id, $0.url] })
    }

    /// Adds a list whose rows begin with a name.
    mutating func add(_ heading: String, _ rows: [[String]]) {
        let width: Int = rows.map { $0[0].count }.max() ?? 0
        let lines: [String] = rows.map { row in
            (["", row[0].padding(toLength: width, withPad: " ", startingAt: 0)] + row.dropFirst()).joined(
                separator: "  ")
        }
        lists.append((["\(heading):"] + lines).joined(separator: "\n"))
    }

    func text(greeting: ((Opening) -> String?)?) -> String {
        let open: String? = urls.isEmpty ? nil : "The \(noun) is open at \(urls.joined(separator: " and "))"
        let paragraphs: [String?] =
            lists + [notes.isEmpty ? nil : notes.joined(separator: "\n"), open, greeting?(self)]
        return paragraphs.compactMap(\.self).joined(separator: "\n\n")
    }
}
