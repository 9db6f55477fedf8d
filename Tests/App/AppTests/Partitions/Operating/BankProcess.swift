import ApusCoordination
import ApusEtcd
import ApusPrimitives
import Foundation
import ServiceLifecycle
import TestSupport
import Testing

@testable import ApusApp

/// One of several runtimes on the data of a `PartitionedBank`, as if it were a process.
final class BankProcess: Sendable {
    private struct State {
        var epochs: [Int: Int64] = [:]
        var obstacle: String?
        var error: String?
    }

    let runtime: AppRuntime
    let owner: PartitionOwner
    private let services: ServiceGroup
    private let running: Task<Void, Never>
    private let state: Locked<State>

    /// - Parameter name: also names its data directory, if the data is on PostgreSQL.
    static func start(_ name: String, of bank: PartitionedBank, controlPlane: EtcdServer? = nil) async throws
        -> BankProcess
    {
        let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
        var settings = RuntimeSettings(
            instances: bank.layout.schemas.map { ComponentInstance($0.name, suffix: name) }, data: bank.settings)
        if bank.settings.database != nil { settings.data.directory = bank.directory.url.appending(path: name) }
        settings.controlPlane = controlPlane.map { ControlPlaneAccess(endpoints: $0.endpoints) }
        let runtime = try await AppRuntime(bank.layout, subscriptions: [], settings: settings, logger: logger)
        let state = Locked(State())
        let service = runtime.partitionOwner { runtime, instances in
            if let obstacle = state.withLock({ $0.obstacle }) { throw AppError(obstacle) }
            for instance in instances { try await runtime.add(instance) { _ in } }
            let partition = try #require(runtime.partition)
            state.withLock { $0.epochs[partition.number] = partition.epoch }
        }
        let owner = try #require(service as? PartitionOwner)
        let services = ServiceGroup(services: runtime.sharedServices + [owner], logger: logger)
        let running = Task {
            var failure: String?
            do { try await services.run() } catch { failure = Task.isCancelled ? nil : "\(error)" }
            await Task { await runtime.close() }.value
            state.withLock { $0.error = failure }
        }
        return BankProcess(runtime, owner, services, running, state)
    }

    private init(
        _ runtime: AppRuntime, _ owner: PartitionOwner, _ services: ServiceGroup, _ running: Task<Void, Never>,
        _ state: Locked<State>
    ) {
        self.runtime = runtime
        self.owner = owner
        self.services = services
        self.running = running
        self.state = state
    }

    deinit { running.cancel() }

    /// The last epoch of each partition that it has owned.
    var epochs: [Int: Int64] { state.withLock { $0.epochs } }
    /// The error with which it has stopped.
    var error: String? { state.withLock { $0.error } }

    /// Makes its takeovers fail, or succeed again with nil.
    func obstruct(with reason: String?) { state.withLock { $0.obstacle = reason } }

    func waitForOwnership() async throws {
        try await eventually { !epochs.isEmpty || error != nil }
        #expect(error == nil)
    }

    func expectStop(saying words: String, at location: SourceLocation = #_sourceLocation) async throws {
        let before = epochs
        try await eventually { error != nil || epochs != before }
        #expect(error?.contains(words) == true, "\(error ?? "it has taken a partition")", sourceLocation: location)
    }

    func stop() async {
        await services.triggerGracefulShutdown()
        await running.value
    }

    /// Ends it without giving anything up, like `kill -9`.
    func kill() async {
        running.cancel()
        await running.value
    }
}

extension PartitionedBank {
    /// Waits until the line of a partition in the output of `partitions` has all of `words`.
    func expectListing(of number: Int, _ words: String..., at location: SourceLocation = #_sourceLocation) async throws
    {
        var line = ""
        do {
            try await eventually {
                let table = try await layout.describePartitions(settings)
                line = String(table.split(separator: "\n").first { $0.hasPrefix("\(number) ") } ?? "")
                return words.allSatisfy { line.contains($0) }
            }
        } catch is NeverHeld {
            try #require(Bool(false), "expected \(words) in: \(line)", sourceLocation: location)
        }
    }
}
