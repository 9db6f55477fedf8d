/// The weights of an `LSTMNetwork` between steps of training, and the optimizer's moments, in single precision.
///
/// Kingma and Ba, "Adam: A Method for Stochastic Optimization", 2015, algorithm 1.
struct AdamTrainer: Sendable {
    static let learningRate = 0.01
    /// The gradient is clipped to this norm, so that one erratic stretch does not undo what was learned.
    static let maxGradientNorm = 1.0
    private static let decay = (first: 0.9, second: 0.999)

    private var weights: InlineArray<200, Float>
    private var firstMoments = InlineArray<200, Float>(repeating: 0)
    private var secondMoments = InlineArray<200, Float>(repeating: 0)
    /// The decay rates raised to the number of steps taken, for bias correction.
    private var bias = (first: 1.0, second: 1.0)

    init(_ network: LSTMNetwork) { weights = InlineArray { Float(network.weights[$0]) } }

    var network: LSTMNetwork { LSTMNetwork(weights: weights.indices.map { Double(weights[$0]) }) }

    mutating func descend(along gradient: [Double]) {
        let shortening = max(1, gradient.reduce(0) { $0 + $1 * $1 }.squareRoot() / Self.maxGradientNorm)
        bias = (bias.first * Self.decay.first, bias.second * Self.decay.second)
        for index in weights.indices {
            let slope = gradient[index] / shortening
            let first = Self.decay.first * Double(firstMoments[index]) + (1 - Self.decay.first) * slope
            let second = Self.decay.second * Double(secondMoments[index]) + (1 - Self.decay.second) * slope * slope
            (firstMoments[index], secondMoments[index]) = (Float(first), Float(second))
            let step = first / (1 - bias.first) / ((second / (1 - bias.second)).squareRoot() + 1e-8)
            weights[index] -= Float(Self.learningRate * step)
        }
    }

    mutating func transfer(_ archive: inout StateArchive) {
        for index in weights.indices {
            archive.transfer(&weights[index], in: -Float.greatestFiniteMagnitude...Float.greatestFiniteMagnitude)
            archive.transfer(&firstMoments[index], in: -1...1)
            archive.transfer(&secondMoments[index], in: 0...1)
        }
        archive.transfer(&bias.first, in: 0...1)
        archive.transfer(&bias.second, in: 0...1)
    }
}
