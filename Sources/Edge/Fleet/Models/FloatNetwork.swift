/// An `EdgeModel` in single precision, while it is trained.
struct FloatNetwork {
    /// Keeps every weight finite, whatever the samples are.
    private static let maxWeight: Float = 64

    /// For each unit the weights of its inputs, and its bias.
    var hidden: [Float]
    /// A weight for each unit, and the bias.
    var output: [Float]

    var units: Int { output.count - 1 }

    /// One step of stochastic gradient descent on the modified Huber loss, whose slope is bounded for wrong labels.
    ///
    /// - Parameter input: the scaled features, followed by a 1 for the bias.
    mutating func descend(_ input: [Float], isAlarm: Bool, rate: Float) {
        let (width, units) = (input.count, units)
        var active = [Float](repeating: 0, count: units)
        var (score, unit) = (output[units], 0)
        while unit < units {
            var (sum, index): (Float, Int) = (0, 0)
            while index < width {
                sum += hidden[unit * width + index] * input[index]
                index += 1
            }
            if sum > 0 { (active[unit], score) = (sum, score + sum * output[unit]) }
            unit += 1
        }
        let sign: Float = isAlarm ? 1 : -1
        guard sign * score < 1 else { return }
        let step = rate * sign * min(1 - sign * score, 2)
        for unit in 0..<units where active[unit] > 0 {
            var index = 0
            while index < width {
                Self.move(&hidden[unit * width + index], by: step * output[unit] * input[index])
                index += 1
            }
            Self.move(&output[unit], by: step * active[unit])
        }
        Self.move(&output[units], by: step)
    }

    private static func move(_ weight: inout Float, by step: Float) {
        let moved = weight + step
        if abs(moved) <= maxWeight { weight = moved }
    }
}
