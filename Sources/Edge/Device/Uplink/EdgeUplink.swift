import ApusChannels
package import ApusFleet
import ApusPrimitives
import ApusResilience
package import Logging

/// The part that devices and nodes share: the report queue, the cache, settings, models and the connection upward.
package final class EdgeUplink: Sendable {
    struct State {
        var copy: FleetCopy
        var revocations: RevocationList
        /// The listener of a node, which enforces `revocations`.
        var listener: EdgeListener?
        var link: EdgeLink?
        var problem: String?
        var rejection: ModelRejection?
        var isQueueDiskFull = false
        var isCopyDiskFull = false
        var isCopySaved = true
        /// The model's results since the canary began or the model changed.
        var tally = (outcomes: 0, errors: 0)
        /// The size of the next upload. It survives reconnects, because too large a batch may have broken the link.
        var batchBytes = Int.max
        /// Fired and replaced after each upload.
        var uploaded = Signal<Void>()
    }

    let tier: EdgeTier
    let credential: EdgeCredential
    let addresses: [EdgeAddress]
    let settings: UplinkSettings
    let logger: Logger
    let dialer: EdgeLink.Dialer
    let storage: EdgeStorage
    let state: Locked<State>
    let bell = Channel<Void>(capacity: 1)
    /// Fires when the first attempt to connect has succeeded or failed.
    let hasTried = Signal<Void>()
    package let cache: TierCache

    package init(
        _ tier: EdgeTier, above: [String], credential: EdgeCredential, folder path: String, settings: UplinkSettings,
        logger: Logger
    ) throws {
        try credential.require(tier == .device ? .device : .node)
        try settings.check()
        (self.tier, self.credential, self.settings, self.logger) = (tier, credential, settings, logger)
        // A device lists the nearest node first; nodes spread over the centers.
        addresses = tier == .device ? try EdgeAddress.list(above) : try EdgeAddress.list(above).shuffled()
        dialer = try EdgeLink.Dialer(credential, shaper: settings.shaper)
        // A node keeps its generation when its credential changes: only centers set it, and its devices depend on it.
        storage = try EdgeStorage(path, fingerprint: tier == .device ? credential.fingerprint : [], settings: settings)
        cache = TierCache(tier: tier, maxBytes: settings.maxCacheBytes, time: settings.time)
        var saved = storage.readCopy()
        if !settings.holdsModel { saved?.updates = [] }
        let copy: FleetCopy = saved.map { FleetCopy(restoring: $0, verify: credential.verify) } ?? FleetCopy()
        state = Locked(State(copy: copy, revocations: try storage.readRevocations()))
    }

    /// Makes `listener` enforce the saved revocations and all later ones. Call it before running uplink or listener.
    package func enforceRevocations(on listener: EdgeListener) {
        state.withLock { $0.listener = listener }
        listener.enforce(state.withLock { $0.revocations })
    }

    package var copy: FleetCopy { state.withLock { $0.copy } }

    package var status: UplinkStatus {
        let (queued, dropped) = (storage.queued, storage.dropped)
        return state.withLock {
            UplinkStatus(
                isConnected: $0.link != nil, problem: $0.problem, model: $0.copy.active?.version,
                rejection: $0.rejection,
                queued: queued, dropped: dropped, isDiskFull: $0.isQueueDiskFull || $0.isCopyDiskFull)
        }
    }

    package func read(_ key: String, within budget: Duration? = nil) async throws -> EdgeReading {
        try await cache.read(key) {
            var response = try await self.ask(.read, within: budget) { $0.write(key) }
            return try EdgeReading(from: &response)
        }
    }

    package func judge(_ features: [Float], from lowest: EdgeTier, within budget: Duration? = nil) async throws
        -> EdgeJudgement
    {
        if lowest <= tier, let model = state.withLock({ $0.copy.active }) {
            return try EdgeJudgement(features, by: model, at: tier)
        }
        try EdgeSample.check(features)
        var response = try await ask(.judge, within: budget) {
            $0.write(count: lowest.rawValue)
            $0.write(floats: features)
        }
        return try EdgeJudgement(from: &response)
    }

    /// Returns when the reports are on disk. `make` runs on the disk thread, so reports are created in queue order.
    package func enqueue(_ make: @escaping @Sendable () throws -> [EdgeReport]) async throws {
        do {
            try await storage.withQueue { try $0.append(make().map(\.bytes)) }
        } catch let error as EdgeError where error.code == .diskFull {
            let wasFull = state.withLock { exchange(&$0.isQueueDiskFull, with: true) }
            if !wasFull { logger.error("\(error)") }
            throw error
        }
        state.withLock { $0.isQueueDiskFull = false }
        _ = bell.trySend(())
    }

    /// Sends reports directly, bypassing the queue, and returns when the tier above has stored them.
    package func forward(_ reports: [EdgeReport]) async throws {
        _ = try await link().call(.reports, timeout: EdgeLink.callTimeout / 2) { EdgeReport.write(reports, to: &$0) }
    }

    /// Counts the local model's errors on real outcomes while a canary runs in the fleet.
    package func score(_ samples: [EdgeSample]) {
        let copy = copy
        guard copy.running != 0, let active = copy.active else { return }
        let fitting = samples.filter { $0.features.count == active.model.inputs }
        let errors = fitting.count { !active.model.isRight(about: $0) }
        state.withLock { state in
            guard state.copy.running == copy.running, state.copy.active?.version == active.version else { return }
            state.tally = (state.tally.outcomes + fitting.count, state.tally.errors + errors)
        }
    }

    package func flush() async throws {
        while true {
            let uploaded = state.withLock { $0.uploaded }
            if storage.queued == 0 { return }
            try await uploaded.value
        }
    }

    /// Gives the tier above three quarters of the time left, so that it can still fall back to a stale copy in time.
    private func ask(_ call: EdgeCall, within budget: Duration?, _ fill: (inout ByteWriter) -> Void) async throws
        -> ByteReader
    {
        let timeout = min(budget ?? settings.timeout, settings.timeout)
        let deadline = Deadline(after: timeout, from: settings.time.now())
        if state.withLock({ $0.link == nil }) {
            try? await deadline.run(on: settings.time) { try await self.hasTried.value }
            try Task.checkCancellation()
        }
        let left = deadline.remaining(at: settings.time.now())
        return try await link().call(call, timeout: left) {
            $0.write(span: left * 3 / 4)
            fill(&$0)
        }
    }

    private func link() throws -> EdgeLink {
        try state.withLock { state in
            if let link = state.link { return link }
            throw EdgeError(
                .unavailable, "\(credential) is disconnected: \(state.problem ?? "it has not connected yet")")
        }
    }
}
