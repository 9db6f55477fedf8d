import ApusPrimitives
import ApusPromQL

extension TelemetryStore {
    /// Returns the number of series of each name between two times in Unix milliseconds, without building their labels.
    package func seriesCounts(from: Int64, to: Int64) -> [String: Int] {
        var counts: [String: Int] = [:]
        var exponential: [String: (key: StreamKey, streams: Int, used: Set<Int>)] = [:]
        for stream in metrics.withLock({ $0.table.streams(named: nil) })
        where stream.firstTime <= to && stream.lastTime >= from {
            let name: String = stream.key.labels.name
            guard let bounds = stream.key.bounds else {
                counts[name, default: 0] += 1
                continue
            }
            if stream.key.isExponential {
                exponential[name, default: (stream.key, 0, [])].streams += 1
                exponential[name]?.used.formUnion(stream.usedColumns)
            } else {
                counts[name + "_bucket", default: 0] += bounds.count + 1
            }
            counts[name + "_count", default: 0] += 1
            counts[name + "_sum", default: 0] += 1
        }
        for (name, metric) in exponential {
            let buckets: Int = ExponentialGrid.series(of: metric.key, used: metric.used).count {
                !$0.labels["le"].isEmpty
            }
            counts[name + "_bucket", default: 0] += metric.streams * buckets
        }
        return counts
    }
}
