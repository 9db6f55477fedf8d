package struct ResponseSample: Sendable {
    package let latency: Duration
    package let isFailure: Bool
    package var difference: String?

    package init(latency: Duration, isFailure: Bool) {
        self.latency = latency
        self.isFailure = isFailure
    }
}

package struct SampleWindow: Sendable {
    package static let capacity = 2_000

    private(set) var samples: [ResponseSample] = []
    /// The number of samples recorded, including overwritten ones.
    package private(set) var total = 0

    package init() {}

    package mutating func record(_ sample: ResponseSample) {
        if total < Self.capacity { samples.append(sample) } else { samples[total % Self.capacity] = sample }
        total += 1
    }

    /// The latencies at percentiles from 1 to 99; zero without samples.
    package func latencies(at percentiles: [Int]) -> [Duration] {
        let sorted = samples.map(\.latency).sorted()
        return percentiles.map { sorted.isEmpty ? .zero : sorted[sorted.count * $0 / 100] }
    }

    func share(where holds: (ResponseSample) -> Bool) -> ObservedShare {
        ObservedShare(hits: samples.count(where: holds), count: samples.count)
    }
}

/// An estimate of a probability.
struct ObservedShare: CustomStringConvertible {
    /// The z-score of the interval. It is higher than usual, because the same data is tested again every second.
    private static let confidence = 3.5

    let hits: Int
    let count: Int

    var value: Double { Double(hits) / Double(count) }

    /// Wilson's score interval.
    var bounds: (lower: Double, upper: Double) {
        let square = Self.confidence * Self.confidence
        let center = Double(hits) + square / 2
        let spread = Self.confidence * (Double(hits) * (1 - value) + square / 4).squareRoot()
        return ((center - spread) / (Double(count) + square), (center + spread) / (Double(count) + square))
    }

    var description: String { "\(hits) of \(count)" }
}
