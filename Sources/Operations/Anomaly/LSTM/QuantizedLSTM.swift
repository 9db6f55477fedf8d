/// An `LSTMNetwork` with 8-bit weights, which makes the forecasts.
///
/// Symmetric quantization with one scale for each row (Krishnamoorthi, "Quantizing deep convolutional networks for
/// efficient inference", 2018). The state stays in floating point.
struct QuantizedLSTM: Sendable {
    private var weights = InlineArray<200, Int8>(repeating: 0)
    private var scales = InlineArray<25, Float>(repeating: 0)

    init(_ network: LSTMNetwork) {
        for row in 0..<LSTMNetwork.rows {
            let indices = row * LSTMNetwork.columns..<(row + 1) * LSTMNetwork.columns
            let scale = indices.reduce(0) { max($0, abs(network.weights[$1])) } / 127
            scales[row] = Float(scale)
            for index in indices {
                weights[index] = Int8(network.weights[index].measured(in: scale, limit: 127).rounded())
            }
        }
    }

    /// Takes one input, and returns the forecast of the next.
    func step(_ input: Double, state: inout LSTMNetwork.State) -> Double {
        let before = state
        for unit in 0..<LSTMNetwork.units { state.advance(unit) { sum(row: $0, before, input) } }
        return sum(row: LSTMNetwork.outputRow, state, input)
    }

    private func sum(row: Int, _ state: LSTMNetwork.State, _ input: Double) -> Double {
        let (first, units) = (row * LSTMNetwork.columns, LSTMNetwork.units)
        var sum = Double(weights[first + units]) * input + Double(weights[first + units + 1])
        for unit in 0..<units { sum += Double(weights[first + unit]) * state.hidden[unit] }
        return sum * Double(scales[row])
    }
}
