import ApusPrimitives
package import ApusPromQL

extension TelemetryStore {
    /// The last sample of a series, for a reader that takes differences itself and so need not decode any history.
    package struct Total: Sendable {
        package let labels: Labels
        /// Unix milliseconds, by the sender's clock.
        package let time: Int64
        /// The count of a histogram, or the value of a counter or a gauge.
        package var count: Double
        package let sum: Double
        /// The observations of a histogram in the buckets above `slowCallSeconds`.
        package var slowCount: Double = 0
    }

    /// The total of some calls, and whose they are.
    package struct CallTotal: Sendable {
        package let total: Total
        package let service: String
        /// Nil for calls that the service served.
        package let peer: String?
        package let isError: Bool
    }

    /// The duration above which a call is slow. It must be a bound of the default buckets.
    package static let slowCallSeconds: Double = 0.25

    package func totals(named names: [String]) -> [Total] {
        metrics.withLock { $0.table.streams(named: names) }.compactMap(\.total)
    }

    package var callTotals: [CallTotal] {
        metrics.withLock { $0.table.streams(named: CallStream.ownMetrics) }.compactMap { stream in
            guard let call = CallStream(stream.key), var total = stream.total else { return nil }
            if !call.countsCalls { total.count = 0 }
            return CallTotal(total: total, service: call.service, peer: call.peer, isError: call.isError)
        }
    }
}

extension SampleStream {
    private func slowCount(in values: [Double]) -> Double {
        guard let bounds = key.bounds, let last = bounds.firstIndex(where: { $0 >= TelemetryStore.slowCallSeconds })
        else { return 0 }
        return values.sum(of: last + 1..<bounds.count + 1)
    }

    fileprivate var total: TelemetryStore.Total? {
        guard let values = lastValues else { return nil }
        return TelemetryStore.Total(
            labels: key.labels, time: lastTime, count: values.sum(of: 0..<(key.bounds?.count ?? 0) + 1),
            sum: key.bounds == nil ? 0 : values[values.count - 1], slowCount: slowCount(in: values))
    }
}
