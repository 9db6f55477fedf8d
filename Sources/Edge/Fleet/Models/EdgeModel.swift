import ApusPrimitives

/// A binary classifier (alarm or no alarm) with one hidden layer of ReLU units and 8-bit weights.
///
/// Quantization is symmetric, with one scale for each layer. A scale is a power of two, so it rarely changes when
/// training continues, and the weights of two versions stay close.
public struct EdgeModel: Hashable, Sendable {
    /// The maximum number of features.
    package static let maxInputs = 64
    /// The maximum number of hidden units.
    public static let maxUnits = 128
    private static let magic = Array("APM1".utf8)

    let standard: FeatureScaling
    private let scales: [Float]
    /// Each hidden unit's input weights and bias, followed by the output's weights and bias.
    private let weights: [Int8]
    /// The number of hidden units.
    public let units: Int

    /// The number of features that it takes.
    public var inputs: Int { standard.means.count }

    init(quantizing network: FloatNetwork, standard: FeatureScaling) {
        let layers = [network.hidden, network.output]
        let scales = layers.map { layer in
            let least = max(layer.reduce(0) { max($0, abs($1)) } / 127, 1e-20)
            return least == least.binade ? least : least.binade * 2
        }
        weights = zip(layers, scales).flatMap { layer, scale in layer.map { Int8(($0 / scale).rounded()) } }
        (self.scales, self.standard, units) = (scales, standard, network.units)
    }

    /// Decodes the format of `bytes`.
    ///
    /// - Throws: `EdgeError` `.invalid`.
    public init(bytes: [UInt8]) throws(EdgeError) {
        var reader = ByteReader(bytes)
        guard (try? reader.read(raw: 4)) == Self.magic[...], let units = try? reader.readCount(),
            let means = try? reader.readFloats(), let spreads = try? reader.readFloats(),
            let scales = try? reader.readFloats(), scales.count == 2, (1...Self.maxUnits).contains(units),
            (1...Self.maxInputs).contains(means.count), spreads.count == means.count,
            spreads.allSatisfy({ $0 > 0 }), scales.allSatisfy({ $0 > 0 && $0 < 1e6 }),
            reader.remaining == units * (means.count + 2) + 1
        else { throw EdgeError(.invalid, "this is not an edge model, or it is damaged") }
        (self.units, self.scales, standard) = (units, scales, FeatureScaling(means: means, spreads: spreads))
        weights = bytes.suffix(reader.remaining).map(Int8.init(bitPattern:))
    }

    /// The encoded model, as it is stored and signed.
    public var bytes: [UInt8] {
        ByteWriter.bytes {
            $0.write(raw: Self.magic)
            $0.write(count: units)
            for floats in [standard.means, standard.spreads, scales] { $0.write(floats: floats) }
            $0.write(raw: weights.map(UInt8.init(bitPattern:)))
        }
    }

    var network: FloatNetwork {
        FloatNetwork(
            hidden: weights.dropLast(units + 1).map { Float($0) * scales[0] },
            output: weights.suffix(units + 1).map { Float($0) * scales[1] })
    }

    /// Returns the model's score. Above 0 means an alarm, and beyond ±1 the prediction is confident.
    ///
    /// - Throws: `EdgeError` `.invalid` unless there are `inputs` finite features.
    package func score(_ features: [Float]) throws(EdgeError) -> Float {
        guard features.count == inputs else {
            throw EdgeError(.invalid, "the model takes \(inputs) features, not \(features.count)")
        }
        try EdgeSample.check(features)
        let input = standard.apply(to: features)
        let (width, outputs) = (input.count, units * input.count)
        var (total, unit) = (Float(weights[outputs + units]), 0)
        while unit < units {
            var (sum, place): (Float, Int) = (0, 0)
            while place < width {
                sum += Float(weights[unit * width + place]) * input[place]
                place += 1
            }
            if sum > 0 { total += sum * scales[0] * Float(weights[outputs + unit]) }
            unit += 1
        }
        return total * scales[1]
    }

    /// Returns the share of misclassified samples, 0...1. A sample with invalid features counts as misclassified.
    package func errorRate(on samples: [EdgeSample]) -> Double {
        Double(samples.count { !isRight(about: $0) }) / Double(max(samples.count, 1))
    }

    package func isRight(about sample: EdgeSample) -> Bool {
        (try? score(sample.features)).map { ($0 > 0) == sample.isAlarm } ?? false
    }
}
