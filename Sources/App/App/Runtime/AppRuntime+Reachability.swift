import ApusCoordination
import ServiceLifecycle

extension AppRuntime {
    /// Returns the service that warns of each instance that this process needs, and that listens on another loopback.
    var reachabilityReport: any Service {
        let needed: [String] = componentNames.filter { name in
            isPartitioned(name) || !settings.instances.contains { $0.component == name }
        }
        return ClosureService { [directory, logger] in
            await cancelWhenGracefulShutdown {
                var reported: [String] = []
                for await _ in directory.changes() {
                    let ids: [String] = needed.flatMap(directory.allInstances).filter { !$0.isReachable }.map(\.id)
                    defer { reported = ids }
                    guard let id = ids.first(where: { !reported.contains($0) }) else { continue }
                    logger.warning(
                        "a peer listens on the loopback of another host; set APUS_INTERNAL_HOST in every process, such as to auto",
                        metadata: ["peer": "\(id)"])
                }
            }
        }
    }
}
