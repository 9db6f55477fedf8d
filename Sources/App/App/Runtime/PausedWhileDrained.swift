import ApusCoordination
import ApusRuntime
import ServiceLifecycle

/// Pauses work that any instance of a component can do, while this one is drained and another one is available.
///
/// A drain only stops calls. Without this, an instance with a slow disk or network would go on claiming sagas and relaying the
/// outbox, and would hold the locks of the shared database while it does.
struct PausedWhileDrained: Service {
    let work: any Service
    let instance: ComponentInstance
    let directory: ServiceDirectory
    let logger: Logger

    /// Returns whether a service takes its work from the component's database, and can run again after a cancellation.
    static func applies(to service: any Service) -> Bool {
        service is SagaCoordinator || service is OutboxRelay || (service as? PeriodicWork)?.isJob == true
            || service is ComponentRunner
            || (service as? AfterPeers).map { applies(to: $0.work) } == true
    }

    func run() async throws {
        while try await runUntilDrained() {
            let metadata: Logger.Metadata = ["instance": "\(instance.id)"]
            logger.info("the instance is drained: pausing background work", metadata: metadata)
            await cancelWhenGracefulShutdown { await wait(untilDrained: false) }
            guard !Task.isCancelled else { return }
            if Task.isShuttingDownGracefully {
                // The other instances may be of a version that cannot finish the sagas of this one.
                let paused: any Service = (work as? AfterPeers)?.work ?? work
                if paused is ComponentRunner || paused is SagaCoordinator { try await work.run() }
                return
            }
            logger.info("resuming background work", metadata: metadata)
        }
    }

    /// Returns false if the work has ended for another reason.
    private func runUntilDrained() async throws -> Bool {
        try await withThrowingTaskGroup(of: Bool.self) { group in
            defer { group.cancelAll() }
            group.addTask {
                try await work.run()
                return false
            }
            group.addTask {
                await wait(untilDrained: true)
                return true
            }
            return try await group.next() == true && !Task.isCancelled
        }
    }

    private func wait(untilDrained wanted: Bool) async {
        for await _ in directory.changes() {
            let all: [ServiceInstance] = directory.allInstances(of: instance.component)
            let isDrained: Bool =
                all.contains { $0.id == instance.id && $0.isDraining } && all.contains(where: \.isAvailable)
            if isDrained == wanted { return }
        }
    }
}

extension PausedWhileDrained: MonitoredPart {
    var monitor: PartMonitor { (work as? any MonitoredPart)?.monitor ?? PartMonitor("background work", mustRun: false) }
}
