import ApusObservability
import ApusResilience
import Logging
import ServiceLifecycle

/// Does something again and again until the process stops. The first of several failures is logged, and each turn tries again.
struct PeriodicWork: Service {
    let name: String
    /// The pause between two turns; read before each, so that the config center can change it.
    let pause: @Sendable () -> Duration
    let time: TimeSource
    let logger: Logger
    let work: @Sendable () async throws -> Void

    func run() async throws {
        await cancelWhenGracefulShutdown {
            var isFailing = false
            while !Task.isCancelled {
                do {
                    // Not sampled, or its turns would bury the traces of orders.
                    try await TraceContext.$current.withValue(TelemetryRecorder.isOn ? .single() : nil) {
                        try await work()
                    }
                    isFailing = false
                } catch {
                    if Task.isCancelled { return }
                    logger.log(
                        level: isFailing ? .debug : .warning, "\(name) failed; retrying",
                        metadata: ["error": "\(error)"])
                    isFailing = true
                }
                try? await time.sleep(for: pause())
            }
        }
    }
}
