public import ApusCoordination
import ApusHTTP
import Foundation
public import ServiceLifecycle

/// The embedded broker of one subscribing instance, which publishers find in the registry under that instance's ID.
public struct EventLog: Service {
    /// Its service name in the registry.
    public static let service: String = "broker"
    /// The distance of its port from `ComponentInstance.port`.
    public static let portOffset: Int = 2

    let broker: EmbeddedBroker
    let instance: ComponentInstance
    private var server: BrokerServer
    private let registry: ServiceRegistry
    private let logger: Logger

    init(
        of instance: ComponentInstance, in data: URL, subscriptions: [EventSubscription], store: any CoordinationStore,
        certificate: SharedCertificate?, logger: Logger
    ) async throws {
        let directory = data.appending(path: Self.directory(of: instance)).path(percentEncoded: false)
        do {
            broker = try EmbeddedBroker(directory: directory, logger: logger)
            for subscription in subscriptions { try await subscription.declare(on: broker) }
        } catch {
            throw AppError("cannot open the message log \(directory): \(error)", cause: error)
        }
        server = BrokerServer(broker, host: instance.host, port: instance.port(at: Self.portOffset), logger: logger)
        server.certificate = certificate
        registry = ServiceRegistry(store: store, logger: logger)
        self.instance = instance
        self.logger = logger
    }

    /// Returns the path of an instance's log within the data directory.
    public static func directory(of instance: ComponentInstance) -> String { "messages/\(instance.id)" }

    /// Its entry in the registry. Waits until it listens.
    public var registration: ServiceInstance {
        get async throws {
            ServiceInstance(service: Self.service, id: instance.id, host: instance.host, port: try await server.port)
        }
    }

    public func run() async throws {
        try await withThrowingDiscardingTaskGroup { tasks in
            // The group below reports a port in use, and the registry retries by itself.
            tasks.addTask { try? await registry.register(registration) }
            defer { tasks.cancelAll() }
            try await ServiceGroup(services: [broker, server, registry], logger: logger).run()
        }
    }
}
