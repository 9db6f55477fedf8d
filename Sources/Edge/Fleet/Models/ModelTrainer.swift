import ApusPrimitives

/// Trains an `EdgeModel`. The same samples and settings give the same model.
public struct ModelTrainer: Hashable, Sendable, Codable {
    /// The minimum number of training samples.
    package static let minSamples = 20
    /// The upper limit of `steps`.
    package static let maxSteps = 1_000_000

    /// Hidden units of a new model, 1...`EdgeModel.maxUnits`.
    public var units = 24
    /// The number of training steps, 1...`maxSteps`. Each learns from one random sample.
    public var steps = 20_000
    public var seed: UInt64 = 1

    public init() {}

    /// - Parameter base: a model to continue from. A lower learning rate keeps the delta to it small.
    /// - Throws: `EdgeError` `.invalid`.
    public func train(on samples: [EdgeSample], from base: EdgeModel? = nil) throws(EdgeError) -> EdgeModel {
        try check(samples, inputs: base?.inputs)
        var random = SeededRandom(seed: seed)
        let standard = base?.standard ?? FeatureScaling(fitting: samples)
        let width = standard.means.count + 1
        func weights(_ count: Int, fanIn: Int) -> [Float] {
            (0..<count).map { _ in Float.random(in: -1...1, using: &random) / Float(fanIn).squareRoot() }
        }
        var network =
            base?.network
            ?? FloatNetwork(hidden: weights(units * width, fanIn: width), output: weights(units + 1, fanIn: units))
        let inputs = samples.map { standard.apply(to: $0.features) }
        let rate: Float = (base == nil ? 0.3 : 0.1) / Float(max(width, network.units / 3, 8))
        for step in 0..<steps {
            let index = Int(random.next() % UInt64(samples.count))
            network.descend(
                inputs[index], isAlarm: samples[index].isAlarm, rate: rate * (1 - Float(step) / Float(steps)))
        }
        return EdgeModel(quantizing: network, standard: standard)
    }

    private func check(_ samples: [EdgeSample], inputs: Int?) throws(EdgeError) {
        guard (1...EdgeModel.maxUnits).contains(units) else {
            throw EdgeError(.invalid, "a model has 1 to \(EdgeModel.maxUnits) units, not \(units)")
        }
        guard (1...Self.maxSteps).contains(steps) else {
            throw EdgeError(.invalid, "training takes 1 to \(Self.maxSteps) steps, not \(steps)")
        }
        guard samples.count >= Self.minSamples else {
            throw EdgeError(.invalid, "training needs \(Self.minSamples) outcomes, and has \(samples.count)")
        }
        let inputs = inputs ?? samples[0].features.count
        for sample in samples {
            try EdgeSample.check(sample.features)
            guard sample.features.count == inputs else {
                throw EdgeError(.invalid, "a sample has \(sample.features.count) features instead of \(inputs)")
            }
        }
        guard samples.contains(where: { $0.isAlarm != samples[0].isAlarm }) else {
            throw EdgeError(.invalid, "training needs outcomes with an alarm and outcomes without one")
        }
    }
}
