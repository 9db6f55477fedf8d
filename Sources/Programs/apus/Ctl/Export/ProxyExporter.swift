import ApusCoordination
import ApusPrimitives
import ApusResilience
import Logging

/// Keeps the configuration of a proxy in step with the registry.
struct ProxyExporter {
    /// Host names may get other addresses without a change in the registry.
    private static let refreshInterval = Duration.seconds(30)
    private static let retryDelay = Duration.seconds(2)

    var upstreams: UpstreamBuilder
    let proxy: ProxyKind
    let directives: [String]
    /// Nil for standard output.
    let file: UpstreamFile?
    let logger: Logger
    /// Whether the proxy has read the file. It starts false, because an earlier run may have ended before its reload.
    var isLoaded = false

    mutating func export() async throws {
        try await upstreams.directory.waitUntilReady()
        let previous = try file?.read() ?? ""
        let all = try await upstreams.build(keeping: proxy.names(in: previous))
        let text = ([UpstreamFile.header] + all.map { proxy.block($0, directives: directives) }).joined(separator: "\n")
        guard let file else { return print(text, terminator: "") }
        guard text != previous || !isLoaded else { return }
        isLoaded = false
        try await file.install(text, replacing: previous)
        isLoaded = true
        logger.info("exported", metadata: ["services": "\(all.count)", "servers": "\(all.flatMap(\.servers).count)"])
    }

    /// Exports after each change, until the task is cancelled.
    mutating func follow(atMostEvery interval: Duration) async throws {
        try await waitForRegistrations()
        let changes = upstreams.directory.changes()
        while true {
            do {
                try await export()
                try await Task.sleep(for: interval)
                try? await Deadline.within(Self.refreshInterval) {
                    for await _ in changes { break }
                }
                try Task.checkCancellation()
            } catch let failure as CtlFailure {
                logger.error("not exported, trying again: \(failure.message)")
                try await Task.sleep(for: max(interval, Self.retryDelay))
            }
        }
    }

    /// The registry may just have lost its data. A service gets time to register again before its block is emptied.
    private func waitForRegistrations() async throws {
        try await upstreams.directory.waitUntilReady()
        let registered = Set(upstreams.directory.allServices.map(Upstream.name))
        let served = proxy.servedNames(in: try file?.read() ?? "")
        guard let missing = served.first(where: { !registered.contains($0) }) else { return }
        let grace = Duration.seconds(ServiceRegistry.defaultLeaseTTLSeconds)
        logger.warning(
            "the registry has no instance for \(missing): keeping the file for \(DurationText.rounded(grace))")
        try await Task.sleep(for: grace)
    }
}
