/// Everything that the centers decide: the settings, the models, and the rollout. It is one value in the control plane.
///
/// A model is published, then on trial, then promoted or taken back. One trial runs at a time.
package struct FleetState: Equatable, Sendable, Codable {
    package static let maxHistory = 50
    /// No node can use up the versions by what it claims.
    private static let maxLostVersions = 1_000

    package private(set) var copy = FleetCopy()
    package private(set) var trial: ModelTrial?
    package private(set) var lastVersion = 0
    /// What became of each model, the newest last.
    package private(set) var history: [String] = []

    package init() {}

    package func chooses(_ node: String) -> Bool { trial?.plan.chooses(node, for: copy.running) ?? false }

    package mutating func set(_ changes: [String: String?]) throws(EdgeError) {
        let before = copy.settings
        try copy.settings.change(changes, at: copy.generation + 1)
        if copy.settings != before { copy.generation += 1 }
    }

    /// - Parameter plan: nil gives it to all nodes at once, as the first model is in any case.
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

    /// Ends the trial of `version`, if it is running.
    package mutating func takeBack(_ version: Int, because reason: String) {
        guard trial != nil, copy.running == version else { return }
        (copy.trial, copy.running, copy.takenBack, trial) = (nil, 0, version, nil)
        record("model \(version) was rolled back: \(reason)")
    }

    /// See `ModelTrial.judge`. A census of another trial changes nothing.
    package mutating func judge(_ census: FleetCensus, age: Duration, silentFor: Duration) {
        guard let model = copy.trial, census.running == model.version else { return }
        switch trial?.judge(census, age: age, silentFor: silentFor) {
        case .undecided, nil: break
        case .takeBack(let reason): takeBack(model.version, because: reason)
        case .promote(let reason):
            copy.promote(model)
            (copy.running, trial) = (0, nil)
            record("model \(model.version) was promoted: \(reason)")
        }
    }

    /// A node is at a generation that the control plane has lost. Moves past it, so that all nodes listen again, and past
    /// its models, so that no version is given twice.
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
