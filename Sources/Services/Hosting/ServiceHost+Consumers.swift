import ApusObservability
import ApusRuntime
import ServiceLifecycle

extension ServiceHost {
    /// Makes the host unready while a message consumer in one of its services cannot start.
    func watchConsumers() {
        health.registerDiagnostic("\(name) consumers") { [consumerFailures] in
            let reasons: [String] = consumerFailures.reasons
            return reasons.isEmpty ? .up : .down(reasons.joined(separator: "; "))
        }
    }

    func watched(_ service: any Service) -> any Service { WatchedService(service: service, failures: consumerFailures) }
}

private struct WatchedService: Service, CustomStringConvertible {
    let service: any Service
    let failures: ConsumerFailures

    var description: String { service.logName }

    func run() async throws {
        try await ConsumerFailures.$current.withValue(failures) { try await service.run() }
    }
}
