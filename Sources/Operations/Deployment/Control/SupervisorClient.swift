import Foundation
import NIOCore
import NIOPosix

/// A client for the `LocalSupervisor` of another process on this machine, such as `apus up` or `shop cluster`.
///
/// Each call opens its own connection, so the supervisor may start later or restart.
package struct SupervisorClient: Deployment {
    package let folder: String
    private let timeout: Duration

    /// - Parameters:
    ///   - folder: the supervisor's data directory.
    ///   - timeout: the time limit for each response.
    package init(folder: String, timeout: Duration = .seconds(30)) {
        (self.folder, self.timeout) = (folder, timeout)
    }

    package func services() async throws -> [DeployedService] { try await call(.services).services ?? [] }

    package func scale(_ service: String, to replicas: Int) async throws {
        try await call(.scale(service: service, replicas: replicas))
    }

    package func stop(_ service: String) async throws { try await call(.stop(service: service)) }

    package func start(_ service: String) async throws { try await call(.start(service: service)) }

    package func restart(service: String) async throws { try await call(.restartService(service)) }

    package func restart(instance: String, force: Bool) async throws {
        try await call(.restartInstance(instance, force: force))
    }

    package func rollBack(_ service: String, from current: String, to revision: String) async throws {
        try await call(.rollBack(service: service, from: current, to: revision))
    }

    /// Returns the active faults, oldest first.
    package func faults() async throws -> [ActiveFault] { try await call(.faults).faults ?? [] }

    /// Injects a fault into all of the instances or none, and runs `body` while it is active.
    ///
    /// The supervisor ends the fault when `body` ends, after `duration`, or when this process dies, whichever is first.
    ///
    /// - Parameters:
    ///   - duration: at most `ChaosFault.maxDuration`.
    ///   - seed: the seed for the packet loss of `loss`.
    /// - Throws: `.permissionDenied` if the supervisor does not allow chaos; `.refused` if an instance has no process
    ///   or already has such a fault; `.invalid`; `.notFound`; the error of `body`.
    package func withFault<Result>(
        _ fault: ChaosFault, on instances: [String], for duration: Duration, seed: UInt64 = 0,
        _ body: () async throws -> Result
    ) async throws -> Result {
        let connection = try await connect()
        defer { connection.close() }
        _ = try await ask(.inject(fault, instances: instances, duration: duration, seed: seed), on: connection)
        let outcome: Swift.Result<Result, any Error>
        do { outcome = .success(try await body()) } catch { outcome = .failure(error) }
        // The supervisor responds or closes the connection only after it has removed the fault.
        try? await connection.send("end")
        _ = await connection.receive(within: timeout)
        return try outcome.get()
    }

    @discardableResult
    private func call(_ call: ControlRequest.Call) async throws -> ControlReply {
        let connection = try await connect()
        defer { connection.close() }
        return try await ask(call, on: connection)
    }

    private func connect() async throws -> ControlConnection {
        do {
            return try await ControlConnection.withAddress(in: folder) { address in
                try await ClientBootstrap(group: .singletonMultiThreadedEventLoopGroup).connect(to: address) {
                    channel in
                    channel.eventLoop.makeCompletedFuture { try ControlConnection(channel) }
                }
            }
        } catch let error as IOError where error.errnoCode == EACCES {
            throw DeploymentError(.permissionDenied, "the supervisor in \(folder) is another user's")
        } catch {
            throw DeploymentError(
                .unavailable, "no supervisor is running in \(folder): \(describe(connectionError: error))")
        }
    }

    private func ask(_ call: ControlRequest.Call, on connection: ControlConnection) async throws -> ControlReply {
        try? await connection.send(ControlRequest(call: call))
        let line = await connection.receive(within: timeout)
        try Task.checkCancellation()
        guard let line, let reply = try? JSONDecoder().decode(ControlReply.self, from: line) else {
            throw DeploymentError(.unavailable, "the supervisor in \(folder) did not respond")
        }
        if let error = reply.error { throw error }
        return reply
    }
}
