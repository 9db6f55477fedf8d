import ApusCoordination
import ApusPrimitives
import ServiceLifecycle

/// Carries the events of logs that no instance opens any more to the brokers from which this process consumes.
///
/// A log is abandoned when its instance is renamed or removed, and when the application switches to RabbitMQ.
struct AbandonedLogs: Service {
    /// A replica that shares the data directory has at least this long to start again before its log is taken.
    private static let interval: Duration = .seconds(60)

    private let runtime: AppRuntime
    /// The instances whose log was there at the last pass, while they were not registered.
    private let absent: Locked<Set<String>> = Locked([])

    /// Returns nil if the process has no local logs to care for, or if `EngineTransfer` carries them.
    init?(of runtime: AppRuntime) {
        guard runtime.transfer == nil, Simulation.world == nil else { return nil }
        self.runtime = runtime
    }

    func run() async throws {
        await cancelWhenGracefulShutdown {
            while (try? await Task.sleep(for: Self.interval)) != nil { await carry() }
        }
    }

    /// Call it once before anything is relayed, so that the events of a key stay in order. Failures are logged.
    func carry() async {
        let settings: RuntimeSettings = runtime.settings
        let local = LocalEngines(layout: runtime.layout, directory: settings.data.directory, logger: runtime.logger)
        let mayReturn: Bool = settings.controlPlane != nil && settings.broker == nil
        let registered: [String] = runtime.directory.allInstances(of: EventLog.service).map(\.id)
        let ids: [String] = EventLog.instanceIDs(in: local.directory).filter { id in
            !runtime.eventLogs.contains { $0.instance.id == id } && !(mayReturn && registered.contains(id))
        }
        let before: Set<String> = absent.withLock { exchange(&$0, with: Set(ids)) }
        for id in ids where !mayReturn || before.contains(id) {
            let part: String = "\(DataDirectory.messages)/\(id)"
            guard let instance = settings.instances.first(where: { id.hasPrefix("\($0.component)-") }),
                let broker = try? runtime.broker(of: instance), local.isWritable(part)
            else { continue }
            do {
                try await local.carry(part, to: "the queues of \(instance.id)", accepting: broker.accept(_:for:))
            } catch {
                runtime.logger.warning(
                    "events wait in an abandoned log", metadata: ["error": "\(ErrorText.describe(error))"])
            }
        }
    }
}
