public import ApusCoordination
import ApusObservability
import ApusPrimitives
public import ApusRabbitMQ
import ApusRuntime
public import Logging
public import ServiceLifecycle

/// Connects a service's config center to RabbitMQ. A center without a store gets its settings from a `ConfigBusRelay`.
/// With or without a store, the center reloads its settings at a refresh event of Spring Cloud Bus.
///
///     host.add(broker, ConfigBusListener(host.config, broker: broker, logger: host.logger))
public final class ConfigBusListener: Service {
    private static let responseTimeout = Duration.seconds(3)
    /// The interval of the requests that check whether a relay is still there.
    private static let checkInterval = Duration.seconds(30)

    private let center: ConfigCenter
    private let broker: RabbitMQBroker
    private let logger: Logger
    private let responseCount = Locked(0)

    /// Creates a listener. The caller has to run the center and the broker.
    public init(_ center: ConfigCenter, broker: RabbitMQBroker, logger: Logger) {
        self.center = center
        self.broker = broker
        self.logger = logger.lateBound
    }

    /// Listens until graceful shutdown or cancellation, and catches up after each loss of the broker.
    ///
    /// - Throws: a `MessagingError` that is not retryable, such as a wrong password.
    public func run() async throws {
        try await runUntilShutdown {
            try await withThrowingDiscardingTaskGroup { group in
                group.addTask { try await self.takeSpringEvents() }
                guard !self.center.hasStore else { return }
                group.addTask { try await self.takeSettings() }
                group.addTask { try await self.keepAsking() }
            }
        }
    }

    private func takeSettings() async throws {
        let key = SettingsNotice.routingKey(of: center.scope)
        let catchUp: @Sendable () async -> Void = { try? await self.refresh() }
        try await broker.listen(exchange: SettingsNotice.exchange, pattern: key, connected: catchUp) { [self] message in
            guard let notice = message.busPayload(SettingsNotice.self), let folder = notice.folder,
                ConfigLayout.folder(of: notice.scope) == ConfigLayout.folder(of: center.scope)
            else { return }
            responseCount.withLock { $0 += 1 }
            center.accept(folder)
        }
    }

    private func keepAsking() async throws {
        var counted = 0
        while true {
            try await Task.sleep(for: Self.responseTimeout)
            if responseCount.withLock({ $0 }) > counted {
                counted = responseCount.withLock { $0 }
                try await Task.sleep(for: Self.checkInterval)
            } else {
                center.noteAway(
                    CoordinationError(
                        .unavailable, "no response on the config bus: no broker, no relay, or no grant for config-bus"))
            }
            // A response to another instance's request makes this request unnecessary.
            if responseCount.withLock({ $0 }) == counted { try? await refresh() }
        }
    }

    private func takeSpringEvents() async throws {
        let id = "\(center.scope.application):\(center.scope.environment):\(center.instance ?? "0")"
        try await broker.listen(exchange: SpringBusEvent.exchange, pattern: "#", connected: {}) { [self] message in
            // A relay's own events are ignored, because those changes arrive through the watch or in a notice.
            guard let event = message.busPayload(SpringBusEvent.self), event.type == SpringBusEvent.refreshType,
                event.originService != SpringBusEvent.relay, event.isAddressed(to: id)
            else { return }
            do {
                try await refresh()
                try await event.acknowledged(by: id).send(over: broker)
            } catch {
                logger.warning("cannot refresh the settings", metadata: ["error": "\(error)"])
            }
        }
    }

    private func refresh() async throws {
        try await center.hasStore ? center.refresh() : SettingsNotice(scope: center.scope).send(over: broker)
    }
}
