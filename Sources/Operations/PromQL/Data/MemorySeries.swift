/// An unbounded in-memory source of series, for rule tests and other small data sets.
package struct MemorySeries: SeriesSource {
    private var all: [Series] = []
    private var indexes: [Labels: Int] = [:]
    private var byName: [String: [Int]] = [:]

    package init(_ series: [Series] = []) { append(series) }

    /// Samples that are not newer than the last of their series are dropped.
    package mutating func append(_ series: [Series]) {
        for one in series {
            let index = indexes[one.labels] ?? all.count
            if index == all.count {
                indexes[one.labels] = index
                byName[one.labels.name, default: []].append(index)
                all.append(Series(labels: one.labels, samples: []))
            }
            for sample in one.samples where sample.time > all[index].samples.last?.time ?? .min {
                all[index].samples.append(sample)
            }
        }
    }

    package func series(matching matchers: [LabelMatcher], from: Int64, to: Int64) -> [Series] {
        let candidates = matchers.metricName.map { byName[$0] ?? [] } ?? Array(all.indices)
        return candidates.compactMap { index in
            let samples = all[index].samples.between(from, to)
            guard !samples.isEmpty, matchers.matches(all[index].labels) else { return nil }
            return Series(labels: all[index].labels, samples: Array(samples))
        }
    }
}
