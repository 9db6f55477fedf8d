package import ApusFleet
import ApusPrimitives

/// Synthetic vehicle readings with their true labels. Roads differ, so the nodes of a fleet see different data.
package struct SyntheticRoad: Sendable {
    private var random: SeededRandom
    private let topSpeed: Float

    package init(seed: UInt64) {
        random = SeededRandom(seed: seed)
        topSpeed = Float.random(in: 25...45, using: &random)
    }

    /// Speed in m/s, gap in m, grip, coolant in °C, tyre pressure in bar, and a sensor that means nothing. One label in a
    /// hundred is wrong.
    package mutating func samples(_ count: Int) -> [EdgeSample] {
        (0..<count).map { _ in
            let ranges: [ClosedRange<Float>] = [0...topSpeed, 2...250, 0.4...1, 70...120, 1.4...3, -1...1]
            let values = ranges.map { Float.random(in: $0, using: &random) }
            let stopping = values[0] + values[0] * values[0] / (19.6 * values[2])
            let isAlarm = stopping > values[1] || values[3] > 114 || values[4] < 1.55
            return EdgeSample(values, isAlarm: isAlarm != (random.next() % 100 == 0))
        }
    }

    /// Returns a model trained on several roads. With `isSpoiled`, it is trained on data in which short gaps were not
    /// labelled, which makes it worse.
    package static func model(steps: Int = 3_000, from base: EdgeModel? = nil, isSpoiled: Bool = false) throws
        -> EdgeModel
    {
        var samples = (1...10).flatMap { seed in
            var road = SyntheticRoad(seed: UInt64(seed))
            return road.samples(100)
        }
        if isSpoiled { samples = samples.map { EdgeSample($0.features, isAlarm: $0.features[3] > 114) } }
        var trainer = ModelTrainer()
        trainer.steps = steps
        return try trainer.train(on: samples, from: base)
    }
}
