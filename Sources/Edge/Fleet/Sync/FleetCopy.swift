/// The settings and models as one tier holds them. It takes offers from the tier above, and makes them to the tier below.
package struct FleetCopy: Equatable, Sendable, Codable {
    /// How often each model was sent on one connection.
    package struct Sent: Sendable {
        fileprivate var times: [Int: Int] = [:]

        package init() {}
    }

    /// Former stable models that are kept, as bases of differences and to roll back to.
    package static let maxFormer = 3

    /// Grows with every change that nodes can see.
    package internal(set) var generation = 0
    package internal(set) var settings = FleetSettings()
    package internal(set) var stable: SignedModel?
    package internal(set) var trial: SignedModel?
    /// The newest last.
    package private(set) var former: [SignedModel] = []
    /// The version on trial in the fleet, whether it is held here or not.
    package internal(set) var running = 0
    /// The last version that was held here on trial and taken back.
    var takenBack = 0

    package init() {}

    /// The model that judges on a node or a device.
    package var active: SignedModel? { trial ?? stable }

    private var held: [SignedModel] { [stable, trial].compactMap(\.self) + former }

    /// Everything, as an offer to an empty copy.
    package var whole: FleetOffer {
        var sent = Sent()
        return offer(to: NodeHealth(), isChosen: true, sent: &sent)
    }

    /// A model goes out as a difference first, whole if that did not take, and then no more on this connection.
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

    /// Takes what is new and genuine, and keeps what it has otherwise. An offer of an earlier generation changes nothing.
    package mutating func accept(_ offer: FleetOffer, verify: ModelUpdate.Verifier) -> ModelRefusal? {
        guard offer.generation >= generation else { return nil }
        var changed = settings
        if let difference = offer.settings { changed.apply(difference) }
        // Generation 0 asks for the whole table.
        (settings, generation) = changed.digest == offer.digest ? (changed, offer.generation) : (settings, 0)
        running = offer.running
        if let trial, trial.version == offer.stable { promote(trial) }
        if let version = trial?.version, !offer.isChosen || version != running {
            if version <= offer.takenBack { takenBack = version }
            trial = nil
        }
        do {
            if let model = try open(offer.stable, in: offer, verify) { promote(model) }
            // A trial is compared with the stable model, and falls back to it.
            if offer.isChosen, stable?.version == offer.stable, let model = try open(running, in: offer, verify) {
                trial = model
            }
            return nil
        } catch {
            return error
        }
    }

    /// Reads back `whole`, and checks the signatures again.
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
    ) throws(ModelRefusal) -> SignedModel? {
        guard let update = offer.updates.first(where: { $0.version == version }),
            version != stable?.version, version != trial?.version
        else { return nil }
        guard version > max(stable?.version ?? 0, takenBack) else {
            throw ModelRefusal(version: version, reason: .replayed)
        }
        return try update.open(on: held, verify)
    }
}
