package import ApusCoordination
package import ApusHTTP
package import ApusPrimitives
import Foundation
import NIOCore
public import ServiceLifecycle

/// The embedded broker of one subscribing instance, which publishers find in the registry under that instance's ID.
public struct EventLog: Service {
    /// Its service name in the registry.
    public static let service: String = "broker"
    /// The file in its directory by which the `events` command finds the port. Backups leave out names with a dot.
    private static let addressFile: String = ".address"

    let broker: EmbeddedBroker
    let instance: ComponentInstance
    private let port: PrivatePort
    private let registry: ServiceRegistry
    private let url: URL
    private let announcement: Locked<Announcement>
    private let logger: Logger

    init(
        of instance: ComponentInstance, in data: URL, subscriptions: [EventSubscription], store: any CoordinationStore,
        application: String, port: PrivatePort, logger: Logger
    ) async throws {
        url = Self.url(of: instance.id, in: data)
        announcement = Locked(
            Announcement(
                application: application, component: instance.component, topics: subscriptions.map(\.topic.name)))
        let directory = url.path(percentEncoded: false)
        do {
            broker = try EmbeddedBroker(directory: directory, logger: logger)
            for subscription in subscriptions { try await subscription.declare(on: broker) }
        } catch {
            throw AppError("cannot open the message log \(directory): \(ErrorText.describe(error))", cause: error)
        }
        self.port = port
        registry = ServiceRegistry(store: store, logger: logger)
        self.instance = instance
        self.logger = logger
    }

    /// Returns the path of an instance's log within the data directory.
    public static func directory(of instance: ComponentInstance) -> String { "messages/\(instance.id)" }

    static func url(of id: String, in data: URL) -> URL { data.appending(path: "\(DataDirectory.messages)/\(id)") }

    /// Returns the IDs of the instances that have a log in the data directory, sorted.
    static func instanceIDs(in data: URL) -> [String] {
        let parent: String = data.appending(path: DataDirectory.messages).path(percentEncoded: false)
        let names: [String] = (try? FileManager.default.contentsOfDirectory(atPath: parent)) ?? []
        return names.filter { $0.wholeMatch(of: /[a-z][a-z0-9]*-.+/) != nil }.sorted()
    }

    static func address(in directory: URL) -> HostPort? {
        (try? String(contentsOf: directory.appending(path: addressFile), encoding: .utf8)).flatMap { HostPort($0) }
    }

    /// Returns a client for the log of the instance `id`, whose process has its private port at `address`.
    package static func client(of id: String, at address: HostPort, secret: InstallationSecret?) -> RemoteBroker {
        var client = RemoteBroker(host: address.host, port: address.port)
        client.peerTLS = secret.map { PeerTLS(to: PrivateEndpoint(.events, of: id), secret: $0) }
        return client
    }

    /// Its entry in the registry. Waits until it listens.
    package var registration: ServiceInstance {
        get async throws {
            var entry = ServiceInstance(
                service: Self.service, id: instance.id, host: instance.host, port: try await port.address.port ?? 0)
            entry.metadata = announcement.withLock { $0.metadata }
            entry.metadata[PrivateEndpoint.metadataKey] = instance.id
            return entry
        }
    }

    /// Announces to the other instances whether this one has events of a topic that it cannot decode.
    func announce(_ topic: String, isUnreadable: Bool) async throws {
        let hasChanged: Bool = announcement.withLock {
            isUnreadable ? $0.unreadable.insert(topic).inserted : $0.unreadable.remove(topic) != nil
        }
        if hasChanged { try await registry.register(registration) }
    }

    /// Serves and registers the log until graceful shutdown. It throws if the log fails.
    public func run() async throws {
        let frames: FrameServer = BrokerServer(broker, logger: logger).frameServer
        let server: ClosureService = ClosureService {
            await port.serve(PrivateEndpoint(.events, of: instance.id)) { channel in
                do { try frames.serve(channel) } catch { channel.close(promise: nil) }
            }
        }
        try await withThrowingDiscardingTaskGroup { tasks in
            // The private port reports its own failure, and the registry retries by itself.
            tasks.addTask {
                guard let entry = try? await registration else { return }
                // On a full disk, the log must still be served.
                _ = FileManager.default.createFile(
                    atPath: url.appending(path: Self.addressFile).path(percentEncoded: false),
                    contents: Data("\(HostPort(host: entry.host, port: entry.port))".utf8),
                    attributes: [.posixPermissions: 0o600])
                try? await registry.register(entry)
            }
            defer { tasks.cancelAll() }
            try await ServiceGroup(services: [broker, server, registry], logger: logger).run()
        }
    }
}
