import ApusCoordination
import Foundation
import ServiceLifecycle

/// Waits until every process of a cluster is ready, and prints their addresses.
struct ClusterOpening: Service {
    /// On a busy machine a debug build takes its time.
    static let limit = Duration.seconds(180)
    /// When a process has ended this often before all are ready, the start fails.
    static let maxEnds = 3

    let plan: ShopCluster
    let settings: RunSettings
    let directory: ServiceDirectory
    let board: ClusterBoard
    let logs: URL
    let console: ShopConsole?

    func run() async throws {
        do {
            try await cancelWhenGracefulShutdown {
                let urls = try await waitUntilReady()
                board.open()
                ClusterProcess.write(announcement(urls, console: try await console?.announcement()))
            }
        } catch is CancellationError {}
        try? await gracefulShutdown()
    }

    /// - Returns: the address of each member, by its name.
    /// - Throws: `StartFailure`.
    private func waitUntilReady() async throws -> [String: String] {
        let end = ContinuousClock.now + Self.limit
        var urls: [String: String] = [:]
        while true {
            try Task.checkCancellation()
            for member in plan.members where urls[member.name] == nil {
                if let url = url(of: member), await HealthCommand.isReady(url) { urls[member.name] = url }
            }
            let missing = plan.members.filter { urls[$0.name] == nil }
            guard !missing.isEmpty else { return urls }
            for member in missing {
                guard let entry = board.entry(of: member.name), entry.ends >= Self.maxEnds else { continue }
                throw StartFailure(
                    description: "\(member.name) \(entry.lastEnd) repeatedly: \(lastWords(of: member))")
            }
            guard ContinuousClock.now < end else {
                throw StartFailure(
                    description: "not ready after \(Self.limit.components.seconds) s: "
                        + "\(missing.map(\.name).joined(separator: ", ")); their logs are in "
                        + logs.path(percentEncoded: false))
            }
            try await Task.sleep(for: .milliseconds(50))
        }
    }

    private var eventLogs: [ServiceInstance] { directory.instances(of: EventLog.service) }

    private func url(of member: ClusterMember) -> String? {
        if let url = member.url { return url }
        let service = member.name.prefix { $0 != "-" }
        let needsLog = service == ShopPart.mail.rawValue && settings.hasEventLog
        if needsLog, !eventLogs.contains(where: { $0.id == member.name }) { return nil }
        let instance = directory.instances(of: String(service)).first { $0.id == member.name }
        return instance.map { "http://\($0.host):\($0.port)" }
    }

    private func lastWords(of member: ClusterMember) -> String {
        let log = logs.appending(path: "\(member.name).log").path(percentEncoded: false)
        let text =
            FileManager.default.contents(atPath: log).map { String(decoding: $0.suffix(4096), as: UTF8.self) } ?? ""
        return text.split(separator: "\n").last.map { String($0.prefix(1000)) } ?? "its log is empty"
    }

    private func announcement(_ urls: [String: String], console: String?) -> String {
        let width = plan.members.map(\.name.count).max() ?? 0
        func list(_ members: [ClusterMember]) -> String {
            members.map { member in
                let process = board.entry(of: member.name)?.process ?? 0
                return "  \(member.name.padded(to: width))  process \(process)  \(urls[member.name] ?? "")"
            }.joined(separator: "\n")
        }
        let nodes =
            plan.nodes.isEmpty
            ? "The control plane is at \(plan.controlPlane.endpoints.joined(separator: ", "))."
            : "Control plane:\n\(list(plan.nodes))"
        let doors = plan.gateways.compactMap(\.url)
        let orphans =
            Spawner.isGuarding
            ? "" : "\nsetpriv is not installed: if this process is killed with kill -9, the others keep running.\n"
        return """
            \(nodes)

            Services:
            \(list(plan.services))

            \(OpeningMessage.mail(in: settings.data, logs: eventLogs))

            Gateways:
            \(list(plan.gateways))
            \(orphans)
            The shop is open at \(doors.joined(separator: " and "))\(console.map { "\n\($0)" } ?? "")

            Paste this to place an order, and watch its saga at \(doors.first ?? ""):

            \(OpeningMessage.journey(url: doors.first ?? "").split(separator: "\n").map { "  " + $0 }.joined(separator: "\n"))

            Kill any one of these processes (kill -9): it is restarted, and orders continue. While a gateway is
            down, use the other one. Logs are in \(logs.path(percentEncoded: false)).
            Ctrl-C stops all of them; then check the data with `shop audit --data`.
            """
    }
}
