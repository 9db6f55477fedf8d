/// Finds new errors of the LSTM's forecast.
struct LSTMDetector: Sendable {
    private(set) var forecaster = LSTMForecaster()
    private var errors = Novelty()

    mutating func observe(_ value: Double) -> Double {
        defer { forecaster.learn(value) }
        return errors.observe(value - (forecaster.forecast ?? value))
    }
}
