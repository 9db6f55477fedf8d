import ApusObservability
import ApusRuntime
public import ServiceLifecycle

/// Repeats work in this instance until graceful shutdown, beginning immediately. Failures are logged.
public struct PeriodicWork: Service {
    package let name: String
    package let time: TimeSource
    /// Whether it is a job, which runs in any one instance of its component.
    var isJob: Bool = false
    /// Whether it is the platform's own work, which does the same after a long pause as in many iterations. Tests skip those.
    package var isMaintenance: Bool = false
    private let task: PeriodicTask
    private let work: @Sendable () async throws -> Void

    /// Creates the service, which does nothing until it runs.
    ///
    /// - Parameters:
    ///   - name: the subject of log lines, such as "rotating signing keys".
    ///   - pause: returns the interval after each iteration, so that a setting can change it.
    public init(
        name: String, pause: @escaping @Sendable () -> Duration, time: TimeSource = .continuous, logger: Logger,
        work: @escaping @Sendable () async throws -> Void
    ) {
        task = PeriodicTask(name, time: time, logger: logger) { _ in pause() }
        self.name = name
        self.time = time
        self.work = work
    }

    /// Repeats the work until graceful shutdown or cancellation. Errors of the work are logged, and not thrown.
    public func run() async throws {
        await cancelWhenGracefulShutdown {
            await task.run {
                // Iterations are not sampled, or they would bury the traces of requests.
                try await TraceContext.$current.withValue(TelemetryRecorder.isOn ? .single() : nil) { try await work() }
            }
        }
    }
}
