/// An exponentially weighted moving average (EWMA) that is the plain mean until it has seen as many samples as its span.
struct MovingAverage: Sendable {
    private(set) var value = 0.0
    private var weight = 0.0

    var isEmpty: Bool { weight == 0 }

    /// - Parameter span: in samples, at least 1; the newest counts for 1 / `span`.
    mutating func add(_ sample: Double, span: Double) {
        weight = min(weight + 1, span)
        value = weight == 1 ? sample : value + (sample - value) / weight
    }
}
