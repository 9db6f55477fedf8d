import ApusCoordination
import ApusDeployment
import Logging

/// Keeps a service registered while it passes its readiness probe.
struct ServiceWatch {
    private static let intervalWhileDown = Duration.milliseconds(100)
    private static let interval = Duration.seconds(1)
    private static let probeTimeout = Duration.seconds(2)
    /// The number of consecutive failures after which the service is deregistered.
    private static let maxFailures = 3

    let instance: ServiceInstance
    let probe: Probe
    let registry: ServiceRegistry
    let logger: Logger

    /// Probes until it is cancelled.
    ///
    /// - Parameter changed: called with nil on registration, and with the reason on deregistration.
    func run(changed: (String?) async -> Void) async throws {
        var (isRegistered, failures) = (false, 0)
        while true {
            let failure = await probe.failure(within: Self.probeTimeout)
            try Task.checkCancellation()
            failures = failure == nil ? 0 : min(failures + 1, Self.maxFailures)
            if failure == nil, !isRegistered {
                try await registry.register(instance)
                isRegistered = true
                await changed(nil)
                logger.info("serving", metadata: ["address": "\(instance.host):\(instance.port)"])
            } else if let failure, isRegistered, failures == Self.maxFailures {
                try await registry.deregister(instance)
                isRegistered = false
                await changed(failure)
                logger.warning("the service does not respond: deregistered", metadata: ["reason": "\(failure)"])
            }
            try await Task.sleep(for: isRegistered ? Self.interval : Self.intervalWhileDown)
        }
    }
}
