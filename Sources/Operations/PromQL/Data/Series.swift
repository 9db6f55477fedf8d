/// One value of a series.
package struct Sample: Equatable, Sendable {
    /// Prometheus' stale marker: a NaN that no arithmetic produces. It ends a series immediately, instead of letting
    /// the last value count until the lookback is over.
    package static let staleValue = Double(bitPattern: 0x7FF0_0000_0000_0002)

    /// Unix time in milliseconds.
    package var time: Int64
    package var value: Double

    package init(time: Int64, value: Double) {
        self.time = time
        self.value = value
    }

    package var isStale: Bool { value.bitPattern == Self.staleValue.bitPattern }
}

/// The samples of one set of labels, oldest first, no two at the same time.
package struct Series: Equatable, Sendable {
    package var labels: Labels
    package var samples: [Sample]

    package init(labels: Labels, samples: [Sample]) {
        self.labels = labels
        self.samples = samples
    }
}

/// The storage from which queries read series.
package protocol SeriesSource: Sendable {
    /// The series that satisfy all of `matchers`, each once and in any order, with their samples from `from` to `to`
    /// (Unix milliseconds, both included), stale markers too.
    func series(matching matchers: [LabelMatcher], from: Int64, to: Int64) throws -> [Series]
}

extension [Sample] {
    /// The samples from `from` to `to`, both included, by binary search.
    func between(_ from: Int64, _ to: Int64) -> ArraySlice<Sample> {
        from <= to ? self[count(before: from)..<(to == .max ? count : count(before: to + 1))] : []
    }

    private func count(before time: Int64) -> Int {
        var (low, high) = (0, count)
        while low < high {
            let middle = (low + high) / 2
            if self[middle].time < time { low = middle + 1 } else { high = middle }
        }
        return low
    }
}
