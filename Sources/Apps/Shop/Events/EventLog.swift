import ApusApp
import ApusCoordination
import ApusHTTP
import ApusMessaging
import ApusPrimitives
import Foundation
import Logging
import ServiceLifecycle

/// The embedded broker of one mail instance, served to other processes and registered under that instance's ID.
struct EventLog: Service {
    /// Its name in the registry.
    static let service = "broker"
    /// From `--internal-port`: after the ports for HTTP and RPC.
    static let portOffset = 2

    let broker: EmbeddedBroker
    let instance: ShopInstance
    private var server: BrokerServer
    private let registry: ServiceRegistry
    private let logger: Logger

    /// - Throws: `AppError`.
    init(
        of instance: ShopInstance, in data: URL, store: any CoordinationStore, certificate: SharedCertificate? = nil,
        logger: Logger
    ) async throws {
        let folder = data.appending(path: "messages/\(instance.id)").path(percentEncoded: false)
        do {
            broker = try EmbeddedBroker(directory: folder, logger: logger)
            try await OrderEvent.declare(on: broker)
        } catch {
            throw AppError("cannot open the message log \(folder): \(error)")
        }
        let port = instance.port == 0 ? 0 : instance.port + Self.portOffset
        server = BrokerServer(broker, host: instance.host, port: port, logger: logger)
        server.certificate = certificate
        registry = ServiceRegistry(store: store, logger: logger)
        (self.instance, self.logger) = (instance, logger)
    }

    /// Waits until it listens.
    var registration: ServiceInstance {
        get async throws {
            ServiceInstance(service: Self.service, id: instance.id, host: instance.host, port: try await server.port)
        }
    }

    func run() async throws {
        try await withThrowingDiscardingTaskGroup { tasks in
            // The group below reports a port that cannot be had, and the registry retries by itself.
            tasks.addTask { try? await registry.register(registration) }
            defer { tasks.cancelAll() }
            try await ServiceGroup(services: [broker, server, registry], logger: logger).run()
        }
    }
}

extension ServiceInstance {
    var hostAndPort: String { HostPort(host: host, port: port).description }
}
