import ApusObservability
import ApusResilience
import ApusRuntime
import Logging
import ServiceLifecycle

/// Runs a `PeriodicTask` as a service.
struct PeriodicWork: Service {
    let name: String
    /// The pause between two turns; read before each, so that the config center can change it.
    let pause: @Sendable () -> Duration
    let time: TimeSource
    let logger: Logger
    let work: @Sendable () async throws -> Void

    func run() async throws {
        await cancelWhenGracefulShutdown {
            let task = PeriodicTask(name, time: time, logger: logger) { _ in pause() }
            await task.run {
                // Not sampled, or its turns would bury the traces of orders.
                try await TraceContext.$current.withValue(TelemetryRecorder.isOn ? .single() : nil) {
                    try await work()
                }
            }
        }
    }
}
