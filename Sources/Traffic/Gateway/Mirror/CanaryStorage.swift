import ApusCoordination
import ApusJSON
import ApusKV
import ApusPrimitives
import ApusResilience
import ApusStorage
import ApusTraffic
import Logging
import NIOPosix

/// Saves the progress of canary rollouts, so that it survives restarts and is shared between gateways.
///
/// The progress has three copies: in memory, on disk, and in the shared coordination store. Each synchronization writes
/// the copy that is furthest along over the others. This also repairs an outdated write by another gateway.
final class CanaryStorage: Sendable {
    /// How often the stored state is read. A change made by another gateway can take this long to be noticed.
    static let pollInterval: Duration = .seconds(1)
    static let storeTimeout: Duration = .seconds(2)
    private static let keyPrefix: String = "apus/gateway/canaries/v1/"

    private let wakeups: (stream: AsyncStream<Void>, continuation: AsyncStream<Void>.Continuation) =
        AsyncStream.makeStream(bufferingPolicy: .bufferingNewest(1))
    private let lastError: Locked<String?> = Locked(nil)

    func wake() { wakeups.continuation.yield() }

    func run(for gateway: Gateway) async {
        await withDiscardingTaskGroup { group in
            group.addTask {
                while (try? await Task.sleep(for: Self.pollInterval)) != nil { self.wake() }
            }
            for await _ in wakeups.stream { await synchronize(gateway) }
        }
    }

    func synchronize(_ gateway: Gateway) async {
        let (routing, settings) = gateway.configuration.withLock { ($0.routing, $0.settings) }
        await synchronize(routing.canaries, settings: settings, logger: gateway.core.logger)
    }

    /// Loads and saves the state of the canaries. A canary gets no requests until its stored state has been loaded.
    func synchronize(_ canaries: [Canary], settings: GatewaySettings, logger: Logger) async {
        guard !canaries.isEmpty else { return }
        let directory = settings.stateDirectory.map { DiskFolder(path: $0 + "/canaries") }
        let errors = await withTaskGroup(of: String?.self) { group in
            for canary in canaries {
                group.addTask { await Self.synchronize(canary, directory, settings.quotaStore, logger) }
            }
            return await group.reduce(into: [String]()) { if let error = $1 { $0.append(error) } }
        }
        guard !Task.isCancelled, let error = errors.min() else { return lastError.withLock { $0 = nil } }
        if lastError.withLock({ exchange(&$0, with: error) }) == nil {
            logger.warning("cannot load or save the state of canaries; retrying", metadata: ["error": "\(error)"])
        }
    }

    /// Syncs a canary rollout's progress with its copies in `directory` and `store`. Returns an error message or nil.
    private static func synchronize(
        _ canary: Canary, _ directory: DiskFolder?, _ store: (any CoordinationStore)?, _ logger: Logger
    )
        async -> String?
    {
        var failure: String?
        var isRead = true
        func exchange(read: () async throws -> [UInt8]?, write: ([UInt8]) async throws -> Void) async {
            var hasRead = false
            do {
                let stored =
                    try await read().map { try JSONCoding.decode(CanaryProgress.self, from: $0) } ?? CanaryProgress()
                hasRead = true
                canary.adopt(stored, logger: logger)
                let own = canary.progress
                if own.supersedes(stored) { try await write(JSONCoding.encode(own)) }
            } catch {
                failure = "\(canary.id): \(ErrorText.describe(error))"
                // The canary may have been stopped earlier, so it gets no traffic until its stored state has been read
                // (`isRead`). If permission is denied, no read will ever succeed, so let the canary run anyway.
                if !hasRead, (error as? CoordinationError)?.code.rawValue != "permission denied" { isRead = false }
            }
        }
        if let directory {
            await exchange {
                try await NIOThreadPool.singleton.runIfActive { try directory.contents(of: canary.id) }
            } write: { bytes in
                try await NIOThreadPool.singleton.runIfActive {
                    try directory.create()
                    try DiskFolder.replace(fileAt: directory.file(canary.id), with: bytes)
                }
            }
        }
        if let store {
            let key = Bytes(keyPrefix + canary.id)
            await exchange {
                try await Deadline.within(storeTimeout) { try await store.get(key)?.value.array }
            } write: { bytes in
                _ = try await Deadline.within(storeTimeout) { try await store.put(key, Bytes(bytes)) }
            }
        }
        if isRead { canary.markLoaded() }
        return failure
    }
}
