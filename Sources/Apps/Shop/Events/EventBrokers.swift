import ApusCoordination
import ApusHTTP
import ApusMessaging
import ApusPrimitives
import ApusRabbitMQ
import ApusResilience
import ServiceLifecycle

/// Where the events of orders go, as the order service and the dashboard reach it.
protocol EventBrokers: Service {
    /// Each with a name for people.
    func current() async -> [(name: String, broker: any MessageBroker)]
    func publish(_ messages: [Message], to topic: String) async throws
}

extension ShopPlatform {
    /// It is a `Service`: hand it to `host`.
    func eventBrokers() throws -> any EventBrokers {
        guard let url = settings.broker else {
            return RegisteredLogs(directory: directory, certificate: credentials?.certificate, local: localBrokers)
        }
        return SharedRabbit(broker: try RabbitMQBroker(url: url, logger: logger))
    }
}

private struct SharedRabbit: EventBrokers {
    let broker: RabbitMQBroker
    let isDeclared = Locked(false)

    func run() async { await broker.run() }

    func current() -> [(name: String, broker: any MessageBroker)] { [("RabbitMQ", broker)] }

    func publish(_ messages: [Message], to topic: String) async throws {
        // Again after any failure: the server may have lost its queues.
        if !isDeclared.withLock({ exchange(&$0, with: false) }) { try await OrderEvent.declare(on: broker) }
        try await broker.publish(messages, to: topic)
        isDeclared.withLock { $0 = true }
    }
}

/// The `EventLog`s in the registry.
private struct RegisteredLogs: EventBrokers {
    /// Then a log that hangs is passed over.
    private static let publishTimeout = Duration.seconds(10)

    let directory: ServiceDirectory
    let certificate: SharedCertificate?
    /// The logs in this process, by the IDs of their instances. They are called directly.
    let local: [String: EmbeddedBroker]
    let clients = Locked([ServiceInstance: RemoteBroker]())

    func run() async {
        try? await gracefulShutdown()
        _ = await keepClients(of: [])
    }

    func current() async -> [(name: String, broker: any MessageBroker)] {
        let logs = directory.instances(of: EventLog.service)
        return zip(logs, await keepClients(of: logs)).map { log, client in
            ("\(log.id) at \(log.hostAndPort)", local[log.id].map { $0 as any MessageBroker } ?? client)
        }
    }

    /// To the first log that takes them. All relays try the logs in the same order, so that the events of an order
    /// stay in sequence, and a repetition reaches the instance that has written its mail.
    func publish(_ messages: [Message], to topic: String) async throws {
        var failure: any Error = MessagingError(.unavailable, "no instance of mail is registered")
        for (_, broker) in await current() {
            do {
                let deadline = Deadline(after: Self.publishTimeout, from: TimeSource.continuous.now())
                return try await deadline.run { _ = try await broker.publish(messages, to: topic) }
            } catch {
                try Task.checkCancellation()
                failure = error
            }
        }
        throw failure
    }

    private func client(of log: ServiceInstance) -> RemoteBroker {
        var client = RemoteBroker(host: log.host, port: log.port)
        client.certificate = certificate
        return client
    }

    /// One for each of `logs`; all others are closed.
    private func keepClients(of logs: [ServiceInstance]) async -> [RemoteBroker] {
        let (kept, stale) = clients.withLock { clients in
            let kept = logs.map { clients.removeValue(forKey: $0) ?? client(of: $0) }
            return (kept, exchange(&clients, with: Dictionary(zip(logs, kept)) { $1 }))
        }
        for client in stale.values { await client.close() }
        return kept
    }
}
