/// Forecasts the next sample with an LSTM that it trains on the metric as it goes.
///
/// The quantized network forecasts. After each `stretch` of samples the full one takes a step of training on them
/// (truncated back-propagation through time) and is quantized anew.
struct LSTMForecaster: Sendable {
    static let stretch = 12
    /// Samples over which the inputs are centered and scaled.
    private static let span = 500.0
    /// In mean deviations.
    private static let maxInput = 1000.0
    private static let untrained = LSTMNetwork.untrained(seed: 1)

    private var trainer = AdamTrainer(untrained)
    private var quantized = QuantizedLSTM(untrained)
    private var state = LSTMNetwork.State()
    private var stateBeforeInputs = LSTMNetwork.State()
    private var inputs = InlineArray<13, Double>(repeating: 0)
    private var inputCount = 0
    private var center = MovingAverage()
    private var deviation = MovingAverage()
    /// Of the next sample; `nil` before the first.
    private(set) var forecast: Double?

    mutating func learn(_ value: Double) {
        if !center.isEmpty { deviation.add(abs(value - center.value), span: Self.span) }
        center.add(value, span: Self.span)
        let input = Self.compress((value - center.value).measured(in: deviation.value, limit: Self.maxInput))
        inputs[inputCount] = input
        inputCount += 1
        if inputCount > Self.stretch {
            let series = inputs.indices.map { inputs[$0] }
            trainer.descend(along: trainer.network.gradient(over: series, from: stateBeforeInputs))
            quantized = QuantizedLSTM(trainer.network)
            (inputs[0], inputCount, stateBeforeInputs) = (input, 1, state)
        }
        let output = Self.expand(quantized.step(input, state: &state)).clamped(to: Self.maxInput)
        forecast = center.value + output * deviation.value
    }

    /// Nearly linear around zero and logarithmic beyond, so that a spike does not saturate the gates.
    private static func compress(_ x: Double) -> Double {
        Double(signOf: x, magnitudeOf: Elementary.log(1 + abs(x)))
    }

    private static func expand(_ x: Double) -> Double {
        Double(signOf: x, magnitudeOf: Elementary.exp(abs(x)) - 1)
    }
}
