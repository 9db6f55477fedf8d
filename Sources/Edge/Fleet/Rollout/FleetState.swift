/// The state that the centers share as one value in the control plane: the settings, the models and the rollout.
///
/// A published model runs as a canary, and is then promoted or rolled back. One canary runs at a time.
package struct FleetState: Equatable, Sendable, Codable {
    package static let maxHistory = 50
    /// Limits how far a node's report can advance `lastVersion`, so that it cannot exhaust the versions.
    private static let maxLostVersions = 1_000

    package private(set) var copy = FleetCopy()
    package private(set) var trial: ModelTrial?
    package private(set) var lastVersion = 0
    /// The recent rollout events, newest last.
    package private(set) var history: [String] = []

    package init() {}

    package func chooses(_ node: String) -> Bool { trial?.plan.chooses(node, for: copy.running) ?? false }

    package mutating func set(_ changes: [String: String?]) throws(EdgeError) {
        let before = copy.settings
        try copy.settings.change(changes, at: copy.generation + 1)
        if copy.settings != before { copy.generation += 1 }
    }

    /// - Parameter plan: nil skips the canary and gives the model to all nodes. The first model always skips it.
    package mutating func publish(_ model: SignedModel, plan: TrialPlan?) throws(EdgeError) {
        try plan?.check()
        guard model != copy.active else { return }
        guard trial == nil else {
            throw EdgeError(.invalid, "model \(copy.running) is still a canary; wait for the result, or roll it back")
        }
        guard model.version > lastVersion, model.version <= SignedModel.maxVersion else {
            throw EdgeError(.invalid, "version \(model.version) cannot follow version \(lastVersion)")
        }
        if let plan, let stable = copy.stable {
            guard model.model.inputs == stable.model.inputs else {
                let counts = "\(model.model.inputs) features and the stable one \(stable.model.inputs)"
                throw EdgeError(.invalid, "the model takes \(counts), so they cannot be compared in a canary rollout")
            }
            (copy.trial, copy.running, trial) = (model, model.version, ModelTrial(plan))
            record("model \(model.version) is a canary on \(plan.percent) % of the nodes")
        } else {
            copy.promote(model)
            record("model \(model.version) is stable, without a canary")
        }
        lastVersion = model.version
    }

    /// Rolls back the canary of `version`, if it is running.
    package mutating func takeBack(_ version: Int, because reason: String) {
        guard trial != nil, copy.running == version else { return }
        (copy.trial, copy.running, copy.takenBack, trial) = (nil, 0, version, nil)
        record("model \(version) was rolled back: \(reason)")
    }

    /// Applies the verdict of `ModelTrial.evaluate`. Statistics of another canary are ignored.
    package mutating func judge(_ census: FleetCensus, age: Duration, silentFor: Duration) {
        guard let model = copy.trial, census.running == model.version else { return }
        switch trial?.evaluate(census, age: age, silentFor: silentFor) {
        case .undecided, nil: break
        case .takeBack(let reason): takeBack(model.version, because: reason)
        case .promote(let reason):
            copy.promote(model)
            (copy.running, trial) = (0, nil)
            record("model \(model.version) was promoted: \(reason)")
        }
    }

    /// Recovers when a node reports a generation that the control plane has lost. Advances past that generation, so
    /// that nodes accept offers again, and past the node's model versions, so that none is reused.
    package mutating func overtake(_ node: NodeHealth) {
        let generation = node[.generation]
        guard generation > copy.generation, generation < SignedModel.maxVersion else { return }
        let version = max(node[.stable], node[.trial], node[.tallyTrial])
        if version <= lastVersion + Self.maxLostVersions { lastVersion = max(lastVersion, version) }
        (copy.generation, copy.settings.floor) = (generation + 1, generation + 1)
    }

    private mutating func record(_ event: String) {
        history = (history + [event]).suffix(Self.maxHistory)
        copy.generation += 1
    }
}
