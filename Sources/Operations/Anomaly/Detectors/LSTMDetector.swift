/// Finds new errors of the LSTM's forecast.
struct LSTMDetector: Sendable {
    private var forecaster = LSTMForecaster()
    private var errors = Novelty()

    mutating func observe(_ value: Double) -> Opinion {
        let forecast = forecaster.forecast ?? value
        forecaster.learn(value)
        return Opinion(evidence: errors.observe(value - forecast), finding: .lstm(forecast: forecast))
    }

    mutating func transfer(_ archive: inout StateArchive) {
        forecaster.transfer(&archive)
        errors.transfer(&archive)
    }
}
