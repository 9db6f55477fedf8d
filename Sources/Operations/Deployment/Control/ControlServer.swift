import ApusPrimitives
import ApusStorage
import Foundation
import NIOCore
import NIOPosix

/// Serves a supervisor's control socket, which only its user can access, and holds the lock on its directory.
struct ControlServer: Sendable {
    /// The maximum number of accepted connections that are not being served yet.
    private static let maxWaitingConnections = 256
    private static let requestLimit = Duration.seconds(10)

    private let supervisor: LocalSupervisor
    private let lock: DiskFile
    private let listener: any Channel
    private let connections: AsyncStream<ControlConnection>

    init(for supervisor: LocalSupervisor) async throws {
        let lock = try Self.lock(supervisor.folder)
        let (connections, arrivals) = AsyncStream.makeStream(
            of: ControlConnection.self, bufferingPolicy: .bufferingOldest(Self.maxWaitingConnections))
        do {
            try FileManager.default.createDirectory(atPath: supervisor.logs, withIntermediateDirectories: true)
            listener = try await ServerBootstrap(group: .singletonMultiThreadedEventLoopGroup)
                .childChannelInitializer { channel in
                    channel.eventLoop.makeCompletedFuture {
                        guard case .enqueued = arrivals.yield(try ControlConnection(channel)) else {
                            throw ChannelError.ioOnClosedChannel
                        }
                    }
                }
                .withBoundSocket(try await Self.bind(in: supervisor.folder)).get()
        } catch {
            lock.unlock()
            throw DeploymentError(
                .failed, "cannot use the directory \(supervisor.folder): \(describe(connectionError: error))")
        }
        (self.supervisor, self.lock, self.connections) = (supervisor, lock, connections)
    }

    private static func lock(_ folder: String) throws(DeploymentError) -> DiskFile {
        // If this fails, opening the lock file fails too, with a better message.
        try? FileManager.default.createDirectory(
            atPath: folder, withIntermediateDirectories: true, attributes: [.posixPermissions: 0o700])
        do {
            let file = try DiskFile(folder + "/supervisor.lock", .readWrite)
            if try file.lock() { return file }
        } catch {
            throw DeploymentError(.failed, "cannot use the directory \(folder): \(error.reason)")
        }
        throw DeploymentError(
            .failed, "another supervisor is using the directory \(folder); stop it, or choose another directory")
    }

    private static func bind(in folder: String) async throws -> Int32 {
        unlink(ControlConnection.path(in: folder))
        return try await ControlConnection.withAddress(in: folder) { address in
            let descriptor = socket(AF_UNIX, SocketType.stream | SocketType.closeOnExec, 0)
            let bind: () -> Int32 = { address.withSockAddr { Foundation.bind(descriptor, $0, socklen_t($1)) } }
            #if os(Linux)
                // The file inherits the mode of the socket, so other users never have access.
                let isBound = fchmod(descriptor, 0o600) == 0 && bind() == 0
            #else
                // A socket has no mode on macOS. Nobody can connect before `chmod`, because it does not listen yet.
                let isBound = bind() == 0 && chmod(ControlConnection.path(in: folder), 0o600) == 0
            #endif
            guard isBound else {
                defer { Foundation.close(descriptor) }
                throw IOError(errnoCode: errno, reason: "bind")
            }
            return descriptor
        }
    }

    /// Serves until it is cancelled.
    func serve() async {
        await withDiscardingTaskGroup { group in
            for await connection in connections { group.addTask { await serve(connection) } }
        }
    }

    func close() {
        unlink(ControlConnection.path(in: supervisor.folder))
        listener.close(promise: nil)
        lock.unlock()
    }

    private func serve(_ connection: ControlConnection) async {
        defer { connection.close() }
        guard let line = await connection.receive(within: Self.requestLimit) else { return }
        var reply = ControlReply()
        do {
            guard let request = try? JSONDecoder().decode(ControlRequest.self, from: line),
                request.version == ControlRequest.currentVersion
            else {
                throw DeploymentError(
                    .invalid, "the supervisor does not know this request; check that the versions match")
            }
            switch request.call {
            case .services: reply.services = supervisor.services()
            case .scale(let service, let replicas): try supervisor.scale(service, to: replicas)
            case .stop(let service): try supervisor.stop(service)
            case .start(let service): try supervisor.start(service)
            case .restartService(let service): try supervisor.restart(service: service)
            case .restartInstance(let instance, let force): try supervisor.restart(instance: instance, force: force)
            case .rollBack(let service, let from, let to): try await supervisor.rollBack(service, from: from, to: to)
            case .faults: reply.faults = supervisor.faultController.active
            case .inject(let fault, let instances, let duration, let seed):
                try await supervisor.withFault(fault, on: instances, for: duration, seed: seed) {
                    try await connection.send(ControlReply())
                    _ = await connection.receive(within: duration)
                }
            }
        } catch {
            reply.error = error as? DeploymentError ?? DeploymentError(.failed, ErrorText.describe(error))
        }
        try? await connection.send(reply)
    }
}
