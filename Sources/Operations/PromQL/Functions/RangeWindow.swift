/// The non-empty samples of one series in one range, and the range functions on them.
struct RangeWindow {
    typealias Reduce = @Sendable (RangeWindow) throws(QueryError) -> Double?

    let samples: ArraySlice<Sample>
    let start: Int64
    let end: Int64
    /// The time of the evaluation, which `offset` and `@` do not move.
    let now: Int64
    let numbers: [Double]
    let version: PromQLVersion

    var first: Sample { samples[samples.startIndex] }
    var last: Sample { samples[samples.endIndex - 1] }
    var values: some Sequence<Double> { samples.lazy.map { $0.value } }

    func count(where test: (_ before: Double, _ value: Double) -> Bool) -> Double {
        Double(zip(samples, samples.dropFirst()).count { test($0.value, $1.value) })
    }

    /// `delta`, `increase` and `rate`: the change from the first to the last sample, extrapolated to each edge of the
    /// range that the series appears to reach, and otherwise by half a sample interval.
    func extrapolated(isCounter: Bool, perSecond: Bool) -> Double? {
        guard samples.count > 1 else { return nil }
        var change = last.value - first.value
        if isCounter {
            for index in samples.indices.dropFirst() where samples[index].value < samples[index - 1].value {
                change += samples[index - 1].value
            }
        }
        let sampled = seconds(last.time - first.time)
        let interval = sampled / Double(samples.count - 1)
        func extended(_ gap: Double) -> Double { gap < interval * 1.1 ? gap : interval / 2 }
        var toStart = seconds(first.time - start)
        if version == .v3 { toStart = extended(toStart) }
        // A counter must not be extrapolated below zero.
        if isCounter, change > 0, first.value >= 0 { toStart = min(toStart, sampled * (first.value / change)) }
        let covered = sampled + extended(toStart) + extended(seconds(end - last.time))
        return change * (covered / sampled / (perSecond ? seconds(end - start) : 1))
    }

    /// `idelta` and `irate`.
    func lastChange(isRate: Bool) -> Double? {
        guard let before = samples.dropLast().last else { return nil }
        guard isRate else { return last.value - before.value }
        return (last.value < before.value ? last.value : last.value - before.value) / seconds(last.time - before.time)
    }

    var sum: Double { Statistics.Sum(values).value }

    var mean: Double {
        if version == .v3, sum.isFinite { return Statistics.Sum(values).divided(by: samples.count) }
        var mean = Statistics.Sum()
        for (index, value) in values.enumerated() where !Statistics.absorbs(mean: mean.rough, value) {
            mean.add(value / Double(index + 1) - mean.rough / Double(index + 1))
        }
        return mean.value
    }

    /// The population variance, by Welford's method.
    var variance: Double {
        var (mean, squares) = (Statistics.Sum(), Statistics.Sum())
        for (index, value) in values.enumerated() {
            let delta = value - mean.value
            mean.add(delta / Double(index + 1))
            squares.add(delta * (value - mean.value))
        }
        return squares.value / Double(samples.count)
    }

    /// Fits a least-squares line, and returns its slope per second and its value at `origin`.
    func line(origin: Int64) -> (slope: Double, intercept: Double)? {
        guard samples.count > 1 else { return nil }
        if values.allSatisfy({ $0 == first.value }) { return first.value.isInfinite ? (.nan, .nan) : (0, first.value) }
        var (x, y, xy, xx) = (Statistics.Sum(), Statistics.Sum(), Statistics.Sum(), Statistics.Sum())
        for sample in samples {
            let time = seconds(sample.time - origin)
            x.add(time)
            y.add(sample.value)
            xy.add(time * sample.value)
            xx.add(time * time)
        }
        guard !y.value.isInfinite else { return (.nan, .nan) }
        let count = Double(samples.count)
        let slope = (xy.value - x.value * y.value / count) / (xx.value - x.value * x.value / count)
        return (slope, y.value / count - slope * x.value / count)
    }

    /// Holt's double exponential smoothing.
    func smoothed() throws(QueryError) -> Double? {
        let (smoothing, trendFactor) = (numbers[0], numbers[1])
        guard numbers.allSatisfy({ !($0 <= 0 || $0 >= 1) }) else {
            throw QueryError(.execution, "the factors for smoothing and trend must be between 0 and 1")
        }
        guard let second = samples.dropFirst().first else { return nil }
        var (before, level, trend) = (0.0, first.value, second.value - first.value)
        for (index, value) in values.dropFirst().enumerated() {
            if index > 0 { trend = trendFactor * (level - before) + (1 - trendFactor) * trend }
            (before, level) = (level, smoothing * value + (1 - smoothing) * (level + trend))
        }
        return level
    }

    private func seconds(_ milliseconds: Int64) -> Double { Double(milliseconds) / 1000 }
}
