import ApusChannels
public import ApusCoordination
public import ApusDevice
import ApusKV
import ApusObservability
import ApusPrimitives
import ApusResilience
public import Logging
public import ServiceLifecycle

/// The cloud tier: it serves edge nodes, stores their reports, trains models and evaluates their canaries.
///
/// All of its state is in the store, so centers that share a store serve one fleet, and a restart loses nothing.
public final class EdgeCenter: Service {
    /// Finds the value of a key, or nil.
    public typealias Origin = @Sendable (_ key: String) async throws -> [UInt8]?

    static let storeTimeout = Duration.seconds(10)

    let store: any CoordinationStore
    let credential: EdgeCredential
    let settings: CenterSettings
    let logger: Logger
    let listener: EdgeListener
    let ledger: FleetLedger
    let revocations: StoredValue<RevocationList>
    let reports: ReportLog
    let training = Semaphore(permits: 1)
    /// The sizes of the canary group and of the rest, counted before this center sent the canary model to any node.
    let enrolled = Locked((running: 0, trial: 0, rest: 0))
    private let cache: TierCache
    private let origin: Origin

    /// - Parameters:
    ///   - store: must be running.
    ///   - origin: the source of the values that devices read; by default those that `EdgeOperator.put` has stored.
    /// - Throws: `EdgeError` `.invalid`; `.denied` for a credential that is not a center's.
    public init(
        store: any CoordinationStore, credential: EdgeCredential, settings: CenterSettings = CenterSettings(),
        logger: Logger = Logger(label: "apus.edge.center"), origin: Origin? = nil
    ) throws {
        try credential.require(.center)
        try settings.check()
        (self.store, self.credential, self.settings, self.logger) = (store, credential, settings, logger.lateBound)
        listener = try EdgeListener(
            credential, at: settings.listen, maxConnections: settings.maxNodes, maxFiles: FileLimit.forConnections,
            perSecond: settings.admissionRate)
        ledger = FleetLedger(store: store, prefix: settings.prefix, credential: credential)
        revocations = Self.revocations(in: store, prefix: settings.prefix, enforcedBy: listener)
        reports = ReportLog(store: store, prefix: settings.prefix, maxBytes: settings.maxReportBytes)
        cache = TierCache(tier: .cloud, maxBytes: settings.maxCacheBytes, time: .continuous)
        self.origin = origin ?? { try await store.get(settings.key(ofValue: $0))?.value.array }
    }

    /// The port. Waits until the center has read the fleet's state and is listening.
    public var port: Int { get async throws { try await listener.port } }

    /// Waits for the store, then serves until graceful shutdown or cancellation.
    ///
    /// - Throws: `EdgeError` `.unavailable` when it cannot listen.
    public func run() async throws {
        EdgeMetrics.recordStoreContact()
        do {
            try await cancelWhenGracefulShutdown { [self] in
                try await waitForStore()
                try await withThrowingDiscardingTaskGroup { group in
                    group.addTask { try await self.listener.run(self.respond) }
                    group.addTask { try await self.reports.run() }
                    group.addTask { try await self.watchOverFleet() }
                }
            }
        } catch is CancellationError {}
    }

    @Sendable
    private func respond(_ session: EdgeSession, _ peer: EdgeCredential, _ call: EdgeCall, _ request: ByteReader)
        async throws -> [UInt8]
    {
        try peer.require(call == .operate ? .operator : .node)
        var request = request
        switch call {
        case .sync:
            let health = try session.hear(&request)
            if health[.generation] > ledger.state.copy.generation {
                // Usually another center wrote first. If the store is down, the node just ignores the older offer.
                try? await Deadline.within(Self.storeTimeout) { [ledger] in
                    try await ledger.change { $0.overtake(health) }
                }
            }
            let update: [UInt8] = await revocationUpdate(for: health)
            let state = ledger.state
            enroll(for: state)
            let interval = max(settings.syncInterval, .seconds(listener.count) / settings.maxSyncRate)
            return session.offer(state.copy, to: health, isChosen: state.chooses(peer.name), interval: interval)
                + update
        case .reports:
            let bytes = request.remaining
            let list: [EdgeReport] = try EdgeReport.list(from: &request)
            try await EdgeMetrics.counting(list.count) { try await reports.append(list, bytes: bytes) }
            return []
        case .read:
            let budget = try request.readSpan()
            return ByteWriter.bytes(try await read(request.readString(), within: budget).write)
        case .judge:
            _ = try (request.readSpan(), request.readCount())
            guard let model = ledger.genuine else { throw EdgeError(.unavailable, "no model has been published yet") }
            return ByteWriter.bytes(try EdgeJudgement(request.readFloats(), by: model, at: .cloud).write)
        case .operate:
            session.expect(within: EdgeOperator.trainingTimeout)
            return try await operate(request.readBlob(), by: peer)
        case .hello:
            throw EdgeError(.invalid, "\(peer) has already completed the handshake")
        }
    }

    private func read(_ key: String, within budget: Duration) async throws -> EdgeReading {
        try await cache.read(key) { [self] in
            let value = try await Deadline.within(min(budget, EdgeLink.callTimeout)) { try await origin(key) }
            try Self.check(value: value)
            return EdgeReading(value: value, tier: .cloud, age: .zero, policy: settings.readPolicy)
        }
    }

    static func check(value: [UInt8]?) throws(EdgeError) {
        guard let value, value.count > EdgeReading.maxValueBytes else { return }
        throw EdgeError(.invalid, "a value has at most \(EdgeReading.maxValueBytes) bytes, not \(value.count)")
    }

    private func waitForStore() async throws {
        while true {
            do {
                return try await Deadline.within(Self.storeTimeout) { [ledger, revocations] in
                    try await revocations.refresh()
                    try await ledger.refresh()
                }
            } catch {
                try Task.checkCancellation()
                logger.warning("waiting for the store: \(error)")
                try await TimeSource.continuous.sleep(for: .seconds(1))
            }
        }
    }
}

extension CenterSettings {
    func key(ofValue name: String) -> Bytes { Bytes(prefix + "values/" + name) }
}
