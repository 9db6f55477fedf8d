/// Finds new errors of the LSTM's forecast.
struct LSTMDetector: Sendable {
    /// It forecasts one step, so it objects to every edge, and would raise too many alarms with a full vote.
    private static let weight = 0.3

    private var forecaster = LSTMForecaster()
    private var errors = Novelty()

    mutating func observe(_ value: Double) -> Opinion {
        let forecast = forecaster.forecast ?? value
        forecaster.learn(value)
        return Opinion(evidence: Self.weight * errors.observe(value - forecast), finding: .lstm(forecast: forecast))
    }
}
