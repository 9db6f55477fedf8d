import ApusObservability
import ApusPromQL
import ApusTelemetryStore
import Testing

struct ProcessStateTests {
    private static let server: String = "http_server_duration_milliseconds"

    /// Returns `up` and the mark of a worker, 200 s after the last export.
    private func outcome(_ metric: String, exports: [Int64], isForeign: Bool = true, isDelta: Bool = false) async throws
        -> String
    {
        let bench = try StoreBench()
        for second in 0...(exports.last ?? 0) + 200 {
            if exports.contains(second) {
                var record: MetricRecord = bench.metric(metric, [:], .counter(1))
                record.startUnixNanoseconds = StoreBench.start
                record.isForeign = isForeign
                record.isDelta = isDelta
                try await bench.store.ingest(TelemetryBatch(metrics: [record]))
            }
            if second % 20 == 0 { await bench.store.maintain() }
            bench.advance(seconds: 1)
        }
        await bench.store.maintain()
        guard let up = try bench.current("up", by: "job")["order"] else {
            return try bench.current(metric, by: "job").isEmpty ? "ended" : "ended with results"
        }
        return try "up \(Int(up))" + (bench.current("apus_console_worker_info", by: "job").isEmpty ? "" : ", worker")
    }

    @Test func `a process that ends normally is not down`() async throws {
        #expect(try await outcome("jobs", exports: [2]) == "ended with results")
        #expect(try await outcome("jobs", exports: [60, 90]) == "ended with results")
        #expect(try await outcome("jobs", exports: [5, 10, 15], isDelta: true) == "ended with results")
        #expect(try await outcome(Self.server, exports: [60, 120, 140]) == "ended")
        #expect(try await outcome(MetricRecord.stopTimeName, exports: [5], isForeign: false) == "ended")
    }

    @Test func `a process that is killed is down`() async throws {
        #expect(try await outcome("jobs", exports: [5, 10, 15]) == "up 0, worker")
        #expect(try await outcome(Self.server, exports: [60]) == "up 0")
        #expect(try await outcome(Self.server, exports: [60, 120]) == "up 0")
        #expect(try await outcome("jobs", exports: [5, 10, 12], isForeign: false) == "up 0")
    }
}
