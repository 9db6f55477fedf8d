import ApusCoordination
import ApusEtcd
import ApusHTTP
import ApusKV
import ApusPrimitives
import ApusRabbitMQ
import Foundation

extension EventInspector {
    /// Connects to the brokers of an application from outside, whether it runs or not.
    ///
    /// - Parameter body: also gets a sentence for each log that cannot be reached.
    static func open<Value>(
        _ app: any App.Type, in environment: AppEnvironment, _ body: (EventInspector, [String]) async throws -> Value
    ) async throws -> Value {
        let settings: RuntimeSettings = try environment.runtime(for: [])
        try settings.checkServerNotes([.database, .broker], of: app.layout)
        let logger: Logger = .silent
        var inspector = EventInspector(
            brokers: [], isShared: settings.broker != nil,
            subscriptions: app.components.flatMap { $0.eventSubscriptions }, components: app.components.map { $0.name })
        var gaps: [String] = []
        let engines: PostgresEngines? =
            settings.broker == nil ? try await .existing(app.layout, settings: settings.data, logger: logger) : nil
        defer { engines?.close() }
        if let engines { inspector.brokers = [("PostgreSQL", engines.broker)] }
        if let url = settings.broker {
            inspector.brokers = [("RabbitMQ", try RabbitMQBroker(url: url, logger: logger))]
        } else {
            var registered: [String: HostPort] = [:]
            do {
                if let access = settings.controlPlane { registered = try await logs(of: app, in: access, logger) }
            } catch {
                gaps.append("The logs of other machines cannot be found: \(ErrorText.describe(error))")
            }
            let isCarried: Bool = engines != nil && access(settings.data.directory.path, W_OK) != 0
            let local: [String] = isCarried ? [] : EventLog.instanceIDs(in: settings.data.directory)
            for id in Set(local).union(registered.keys).sorted() {
                do {
                    let directory: URL? = local.contains(id) ? EventLog.url(of: id, in: settings.data.directory) : nil
                    let log: any MessageBroker = try await broker(
                        of: id, in: directory, registeredAt: registered[id], logger
                    ) { try await settings.loadSecret(of: app.layout) }
                    inspector.brokers.append((id, log))
                } catch {
                    gaps.append("The broker \(id) cannot be read: \(ErrorText.describe(error))")
                }
            }
        }
        return try await closing(inspector.close) { try await body(inspector, gaps) }
    }

    private func close() async {
        for (_, broker) in brokers {
            await (broker as? EmbeddedBroker)?.close()
            await (broker as? RemoteBroker)?.close()
            await (broker as? RabbitMQBroker)?.close()
        }
    }

    /// Opens a log, or connects to the process that has it open.
    private static func broker(
        of id: String, in directory: URL?, registeredAt registered: HostPort?, _ logger: Logger,
        secret: () async throws -> InstallationSecret
    ) async throws -> any MessageBroker {
        if let directory {
            do {
                return try EmbeddedBroker(directory: directory.path(percentEncoded: false), logger: logger)
            } catch let error as MessagingError where error.code == .locked {
                // Its process serves it.
            }
        }
        guard let address = registered ?? directory.flatMap(EventLog.address(in:)) else {
            throw AppError("its process has not announced a port yet")
        }
        return EventLog.client(of: id, at: address, secret: try await secret())
    }

    private static func logs(of app: any App.Type, in access: ControlPlaneAccess, _ logger: Logger) async throws
        -> [String: HostPort]
    {
        let store: EtcdStore = try access.openStore(logger: logger)
        return try await withThrowingDiscardingTaskGroup { tasks in
            // The end of `run` closes the connections.
            tasks.addTask { try? await store.run() }
            defer { tasks.cancelAll() }
            var addresses: [String: HostPort] = [:]
            for entry in try await store.list(prefix: ServiceInstance.keyPrefix + Bytes("\(EventLog.service)/")).kvs {
                guard let log = try? JSONDecoder().decode(ServiceInstance.self, from: Data(entry.value.array)),
                    EventLog.Announcement(log)?.application == app.name
                        || app.components.contains(where: { log.id.hasPrefix("\($0.name)-") })
                else { continue }
                addresses[log.id] = HostPort(host: log.host, port: log.port)
            }
            return addresses
        }
    }
}
