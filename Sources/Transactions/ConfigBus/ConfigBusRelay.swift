import ApusChannels
package import ApusConfig
import ApusCoordination
import ApusMessaging
import ApusObservability
import ApusPrimitives
package import ApusRabbitMQ
import ApusRuntime
package import Logging
import ServiceLifecycle

/// Publishes each change of the config center to RabbitMQ: the settings for `ConfigBusListener`s, and a refresh event
/// for Spring Cloud Bus. Any number of relays can run concurrently.
///
/// The settings of a protected namespace are relayed only if it has a grant for the holder `config-bus`. Secrets stay
/// encrypted.
package final class ConfigBusRelay: Service {
    private typealias Folders = [ConfigScope: SettingsFolder]

    private static let holder = "config-bus"
    /// The maximum number of pending requests. Further ones are dropped, and their listeners repeat them.
    private static let maximumRequests = 10_000

    private let manager: ConfigManager
    private let broker: RabbitMQBroker
    private let logger: Logger
    private let requested = Locked<Set<ConfigScope>>([])
    private let work = Broadcast<Void>()

    /// Creates a relay. The caller has to run the manager and the broker.
    package init(_ manager: ConfigManager, broker: RabbitMQBroker, logger: Logger) {
        self.manager = manager
        self.broker = broker
        self.logger = logger.lateBound
    }

    /// Relays until graceful shutdown or cancellation. Changes during a broker outage are sent afterwards.
    package func run() async throws {
        try await runUntilShutdown { [self] in
            try await manager.waitUntilReady()
            let initial = folders
            try await withThrowingDiscardingTaskGroup { group in
                group.addTask { try await self.keepTakingRequests() }
                group.addTask { try await self.relay(since: initial) }
                for await _ in manager.changes() { work.notify() }
            }
        }
    }

    private var folders: Folders {
        let contents = manager.mirror.contents
        return Dictionary(contents.applications.map { ($0, contents[$0]) }) { $1 }
    }

    /// Retries even a wrong password, because the relay shares its process with the control plane.
    private func keepTakingRequests() async throws {
        var outage = Outage("listen on the config bus", logger: logger)
        while true {
            do {
                try await takeRequests()
            } catch let error as MessagingError {
                try await outage.pause(after: error)
            }
        }
    }

    private func takeRequests() async throws {
        // Requests are lost while no queue exists for them, so all settings are sent after each connect.
        let answerAll: @Sendable () async -> Void = { self.request(self.folders.keys) }
        try await broker.listen(
            exchange: SettingsNotice.exchange, pattern: SettingsNotice.requests, connected: answerAll
        ) { message in
            guard let scope = message.busPayload(SettingsNotice.self)?.scope else { return }
            self.request([ConfigScope(namespace: scope.namespace, application: scope.application)])
        }
    }

    private func request(_ scopes: some Sequence<ConfigScope>) {
        requested.withLock { if $0.count < Self.maximumRequests { $0.formUnion(scopes) } }
        work.notify()
    }

    private func relay(since initial: Folders) async throws {
        var sent = initial
        var outage = Outage("relay settings", logger: logger)
        for await _ in ChangeNotices(of: work) {
            do {
                try await sendPending(&sent)
                outage.end()
            } catch {
                try Task.checkCancellation()
                try await outage.pause(after: error)
                work.notify()
            }
        }
    }

    private func send(_ folder: SettingsFolder, of scope: ConfigScope) async throws {
        do {
            try await SettingsNotice(scope: scope, folder: folder).send(over: broker)
        } catch let error as MessagingError where error.code == .tooLarge {
            // Retrying would hold up all other applications.
            logger.error("settings are too large for the bus", metadata: ["scope": "\(scope)", "error": "\(error)"])
        }
    }

    private func sendPending(_ sent: inout Folders) async throws {
        let asked = requested.withLock { exchange(&$0, with: []) }
        let current = folders
        let changed = current.filter { sent[$0.key]?.hasSameSettings(as: $0.value) != true }
        let access = manager.access(holder: Self.holder)
        for scope in asked.union(changed.keys).sorted() {
            if access.may(.read, in: scope.namespace) {
                try await send(current[scope] ?? SettingsFolder(), of: scope)
            }
            guard let folder = changed[scope] else { continue }
            try await SpringBusEvent.refresh(scope.application).send(over: broker)
            sent[scope] = folder
        }
    }
}
