import Foundation
import NAB
import TestSupport
import Testing

@testable import ApusAnomaly

struct LSTMTests {
    @Test(arguments: Search.seeds(2, of: 1...100))
    func `every gradient agrees with finite differences`(seed: UInt64) {
        var noise = Noise(seed: seed)
        let network = LSTMNetwork(weights: noise.normal(LSTMNetwork.rows * LSTMNetwork.columns, deviation: 0.6))
        let series = noise.normal(LSTMForecaster.stretch + 1)
        var start = LSTMNetwork.State()
        for input in noise.normal(3) { _ = network.step(input, state: &start) }

        func loss(moving index: Int, by distance: Double) -> Double {
            var (moved, state) = (network, start)
            moved.weights[index] += distance
            let errors = zip(series, series.dropFirst()).map { moved.step($0, state: &state) - $1 }
            return errors.reduce(0) { $0 + $1 * $1 } / Double(2 * errors.count)
        }
        let gradient = network.gradient(over: series, from: start)
        for index in gradient.indices {
            let slope = (loss(moving: index, by: 1e-4) - loss(moving: index, by: -1e-4)) / 2e-4
            #expect(slope != 0 && abs(gradient[index] - slope) < 1e-8 + 1e-5 * abs(slope), "weight \(index)")
        }
    }

    @Test func `the first step of Adam moves each weight by the learning rate, against its gradient`() {
        let before = LSTMNetwork.untrained(seed: 3)
        var trainer = AdamTrainer(before)
        let gradient = before.weights.indices.map { Double($0) - 99.5 }
        trainer.descend(along: gradient)
        for (index, weight) in trainer.network.weights.enumerated() {
            let step = AdamTrainer.learningRate * (gradient[index] < 0 ? 1 : -1)
            #expect(abs(weight - before.weights[index] - step) < 1e-6)
        }
    }

    @Test func `eight bits forecast nearly as full precision does`() {
        var noise = Noise(seed: 1)
        let network = LSTMNetwork(weights: noise.normal(LSTMNetwork.rows * LSTMNetwork.columns, deviation: 0.5))
        let quantized = QuantizedLSTM(network)
        var (full, small) = (LSTMNetwork.State(), LSTMNetwork.State())
        let errors = noise.normal(200).map { abs(network.step($0, state: &full) - quantized.step($0, state: &small)) }
        #expect(errors.allSatisfy { $0 < 0.03 } && errors.contains { $0 > 0 })
    }

    @Test func `the forecaster learns a pattern that the last sample alone does not predict`() {
        let pattern: [Double] = [10, 10, 30, 10, 20]
        var forecaster = LSTMForecaster()
        var errors: [Double] = []
        for index in 0..<3000 {
            errors.append(abs(pattern[index % 5] - (forecaster.forecast ?? 0)))
            forecaster.learn(pattern[index % 5])
        }
        // The best forecast from the last sample alone is off by 4 on average.
        func mean(_ errors: ArraySlice<Double>) -> Double { errors.reduce(0, +) / Double(errors.count) }
        #expect(mean(errors[10..<60]) > 4)
        #expect(mean(errors.suffix(50)) < 1)
    }

    @Test func `exp, log and tanh agree with the C library`() {
        for x in stride(from: -690.0, to: 690, by: 0.737) {
            #expect(abs(Elementary.exp(x) / exp(x) - 1) < 1e-12)
            #expect(abs(Elementary.log(exp(x)) - x) < 1e-12)
            #expect(abs(Elementary.tanh(x / 100) - tanh(x / 100)) < 1e-12)
        }
        #expect(Elementary.exp(.infinity).isFinite && Elementary.exp(-.infinity) > 0)
    }
}
