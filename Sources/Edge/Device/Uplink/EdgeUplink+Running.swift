import ApusChannels
import ApusPrimitives
import ApusResilience
import ApusStorage
import Logging

extension EdgeUplink {
    /// The range of sync intervals that the tier above may request.
    package static let intervals = Duration.milliseconds(10)...Duration.seconds(3_600)

    /// Connects and reconnects until it is cancelled, and then closes the data directory.
    ///
    /// - Parameter devices: returns the number of devices connected to this node.
    package func run(devices: @escaping @Sendable () -> Int = { 0 }) async {
        var (failures, current, untried, random) = (0, 0, addresses.count, SystemRandomNumberGenerator())
        while !Task.isCancelled {
            do {
                try await converse(with: addresses[current], devices: devices)
            } catch {
                let (link, before) = state.withLock { ($0.link.take(), exchange(&$0.problem, with: "\(error)")) }
                if before != "\(error)", !Task.isCancelled { logger.warning("disconnected: \(error)") }
                if (error as? EdgeError)?.code == .revoked { state.withLock { $0.listener }?.setSuspended(true) }
                (failures, current) = (link == nil ? failures + 1 : 1, (current + 1) % addresses.count)
                untried = link == nil ? untried - 1 : 0
                // At startup, try every address once without a backoff.
                if untried > 0 { continue }
            }
            hasTried.send()
            try? await settings.time.sleep(for: settings.backOff.delay(afterAttempt: failures, using: &random))
        }
        await storage.close()
        state.withLock { $0.uploaded }.fail(EdgeError(.unavailable, "\(credential) has stopped"))
    }

    /// Syncs and uploads on one connection until it fails. It never returns normally.
    private func converse(with address: EdgeAddress, devices: @escaping @Sendable () -> Int) async throws {
        let link = try await dialer.connect(to: address)
        defer { link.close() }
        var reported = NodeHealth()
        let first = try await sync(on: link, since: &reported, devices: devices())
        state.withLock { $0.listener }?.setSuspended(false)
        state.withLock { ($0.link, $0.problem) = (link, nil) }
        hasTried.send()
        logger.notice("connected to \(address)")
        try await withThrowingTaskGroup(of: Void.self) { [reported] group in
            group.addTask { try await link.ended.value }
            group.addTask { try await self.upload(on: link) }
            group.addTask {
                var (reported, wait) = (reported, first)
                while true {
                    try await self.settings.time.sleep(for: wait * Double.random(in: 0.75...1.25))
                    wait = try await self.sync(on: link, since: &reported, devices: devices())
                }
            }
            defer { group.cancelAll() }
            try await group.next()
        }
    }

    /// - Returns: the time until the next sync.
    private func sync(on link: EdgeLink, since last: inout NodeHealth, devices: Int) async throws -> Duration {
        let health = health(devices: devices)
        var response = try await link.call(.sync, timeout: EdgeLink.callTimeout) { health.write(since: last, to: &$0) }
        last = health
        let interval = min(max(try response.readSpan(), Self.intervals.lowerBound), Self.intervals.upperBound)
        var offer = try FleetOffer(from: &response)
        if !settings.holdsModel { offer.updates = [] }
        // The revocation list follows only if this node lacks the latest.
        if tier == .edge, response.remaining > 0 { enforce(try RevocationList(from: &response)) }
        await accept(offer)
        // Sync again sooner after a model update, so that the center learns the result.
        return offer.updates.isEmpty ? interval : interval / 2
    }

    private func enforce(_ revocations: RevocationList) {
        let listener: EdgeListener? = state.withLock { state in
            state.revocations = revocations
            state.isCopySaved = false
            return state.listener
        }
        listener?.enforce(revocations)
        logger.notice("activated version \(revocations.version) of the revocation list")
    }

    private func accept(_ offer: FleetOffer) async {
        let before = copy
        var after = before
        let rejection = after.accept(offer, verify: credential.verify)
        let isNewModel = after.active?.version != before.active?.version
        let needsSaving = state.withLock { state in
            state.copy = after
            if isNewModel || after.running != before.running { state.tally = (0, 0) }
            if rejection != nil || (isNewModel && !offer.updates.isEmpty) { state.rejection = rejection }
            if after.generation != before.generation || isNewModel || !offer.updates.isEmpty {
                state.isCopySaved = false
            }
            return !state.isCopySaved
        }
        if let rejection { logger.error("rejected a model: \(rejection)") }
        if isNewModel { logger.notice("activated model \(after.active?.version ?? 0)") }
        guard needsSaving else { return }
        do {
            try await storage.save(after, state.withLock { $0.revocations })
            state.withLock { ($0.isCopySaved, $0.isCopyDiskFull) = (true, false) }
        } catch {
            let isFull = (error as? DiskError)?.isFull == true
            if !state.withLock({ exchange(&$0.isCopyDiskFull, with: isFull) }) {
                logger.error("settings, models and revocations are held only in memory: cannot \(error)")
            }
        }
    }

    private func health(devices: Int) -> NodeHealth {
        var health = NodeHealth()
        (health[.queued], health[.dropped], health[.devices]) = (storage.queued, storage.dropped, devices)
        health[.declinesModels] = settings.holdsModel ? 0 : 1
        state.withLock { state in
            if tier == .edge {
                health[.revocationVersion] = state.revocations.version
                health[.revocationDigest] = state.revocations.digest
            }
            (health[.generation], health.rejection) = (state.copy.generation, state.rejection)
            (health[.stable], health[.trial]) = (state.copy.stable?.version ?? 0, state.copy.trial?.version ?? 0)
            (health[.tallyTrial], health[.outcomes]) = (state.copy.running, state.tally.outcomes)
            (health[.errors], health[.diskIsFull]) = (
                state.tally.errors, state.isQueueDiskFull || state.isCopyDiskFull ? 1 : 0
            )
        }
        return health
    }

    /// Uploads one batch at a time, and removes it from the queue when the tier above has stored it.
    private func upload(on link: EdgeLink) async throws {
        let maxBytes = UplinkSettings.minQueueBytes * (tier == .device ? 1 : 4)
        var (failures, random) = (0, SystemRandomNumberGenerator())
        while true {
            while storage.queued == 0 { _ = try await bell.receive() }
            let size = state.withLock { state in
                let size = min(state.batchBytes, maxBytes)
                // Halve the next batch in advance. A successful upload overrides this.
                state.batchBytes = max(size / 2, maxBytes / 64)
                return size
            }
            let batch = try await storage.withQueue { $0.oldest(maxBytes: size) }
            do {
                _ = try await link.call(.reports, timeout: EdgeLink.callTimeout) {
                    $0.write(list: batch.items) { $1.write(blob: $0) }
                }
            } catch let error as EdgeError {
                failures += 1
                state.withLock { $0.problem = error.message }
                try await settings.time.sleep(for: settings.backOff.delay(afterAttempt: failures, using: &random))
                continue
            }
            failures = 0
            try await storage.withQueue { $0.remove(before: batch.end) }
            state.withLock { state in
                (state.problem, state.batchBytes) = (nil, size + maxBytes / 8)
                return exchange(&state.uploaded, with: Signal())
            }.send()
        }
    }
}
