/// One tier's copy of the settings and models. It accepts offers from above, and makes offers to the tier below.
package struct FleetCopy: Equatable, Sendable, Codable {
    /// How often each model was sent on one connection.
    package struct Sent: Sendable {
        fileprivate var times: [Int: Int] = [:]

        package init() {}
    }

    /// The number of previous stable models that are kept, as bases for deltas and for rollbacks.
    package static let maxFormer = 3

    /// Grows with every change that nodes can see.
    package internal(set) var generation = 0
    package internal(set) var settings = FleetSettings()
    package internal(set) var stable: SignedModel?
    package internal(set) var trial: SignedModel?
    /// The previous stable models, newest last.
    package private(set) var former: [SignedModel] = []
    /// The version of the fleet's canary, whether or not this copy holds it; 0 for none.
    package internal(set) var running = 0
    /// The last canary version that this copy held and that was rolled back.
    var takenBack = 0

    package init() {}

    /// The model that a node or a device runs.
    package var active: SignedModel? { trial ?? stable }

    private var held: [SignedModel] { [stable, trial].compactMap(\.self) + former }

    /// The complete state, as an offer to an empty copy.
    package var whole: FleetOffer {
        var sent = Sent()
        return offer(to: NodeHealth(), isChosen: true, sent: &sent)
    }

    /// On each connection, a missing model is sent as a delta first, then once in full, and then no more.
    package func offer(to health: NodeHealth, isChosen: Bool, sent: inout Sent) -> FleetOffer {
        var updates: [ModelUpdate] = []
        let wanted = health[.declinesModels] == 0 ? [stable, isChosen ? trial : nil].compactMap(\.self) : []
        let lacking = wanted.filter { $0.version != health[.stable] && $0.version != health[.trial] }
        sent.times = sent.times.filter { version, _ in lacking.contains { $0.version == version } }
        for model in lacking where sent.times[model.version, default: 0] < 2 {
            let base = sent.times[model.version] == nil ? held.first { $0.version == health[.stable] } : nil
            updates.append(ModelUpdate(model, from: base))
            sent.times[model.version, default: 0] += 1
        }
        let since = health[.generation]
        return FleetOffer(
            generation: generation, digest: settings.digest, stable: stable?.version ?? 0, running: running,
            isChosen: isChosen && trial != nil, takenBack: takenBack,
            settings: since < generation ? settings.difference(since: since) : nil, updates: updates)
    }

    /// Applies the parts of an offer that are new and verified. An offer of an earlier generation changes nothing.
    package mutating func accept(_ offer: FleetOffer, verify: ModelUpdate.Verifier) -> ModelRejection? {
        guard offer.generation >= generation else { return nil }
        var changed = settings
        if let difference = offer.settings { changed.apply(difference) }
        // If the digest does not match, generation 0 makes the next sync send all settings.
        (settings, generation) = changed.digest == offer.digest ? (changed, offer.generation) : (settings, 0)
        running = offer.running
        if let trial, trial.version == offer.stable { promote(trial) }
        if let version = trial?.version, !offer.isChosen || version != running {
            if version <= offer.takenBack { takenBack = version }
            trial = nil
        }
        do {
            if let model = try open(offer.stable, in: offer, verify) { promote(model) }
            // A canary needs the current stable model, as its baseline and its fallback.
            if offer.isChosen, stable?.version == offer.stable, let model = try open(running, in: offer, verify) {
                trial = model
            }
            return nil
        } catch {
            return error
        }
    }

    /// Restores a copy from its saved `whole`, and verifies the signatures again.
    package init(restoring offer: FleetOffer, verify: ModelUpdate.Verifier) {
        _ = accept(offer, verify: verify)
        takenBack = offer.takenBack
    }

    mutating func promote(_ model: SignedModel) {
        former = (former + [stable].compactMap(\.self)).suffix(Self.maxFormer)
        (stable, trial) = (model, nil)
    }

    private func open(
        _ version: Int, in offer: FleetOffer, _ verify: ModelUpdate.Verifier
    ) throws(ModelRejection) -> SignedModel? {
        guard let update = offer.updates.first(where: { $0.version == version }),
            version != stable?.version, version != trial?.version
        else { return nil }
        guard version > max(stable?.version ?? 0, takenBack) else {
            throw ModelRejection(version: version, reason: .replayed)
        }
        return try update.open(on: held, verify)
    }
}
