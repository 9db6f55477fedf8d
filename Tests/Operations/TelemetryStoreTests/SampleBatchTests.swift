import ApusPromQL
import ApusTelemetryStore
import Testing

struct SampleBatchTests {
    private let up = SeriesReference(Labels(name: "up", ["job": "node", "instance": "a"]))

    private func write(_ seconds: ClosedRange<Int64>, to bench: StoreBench) async throws {
        for second in seconds where second.isMultiple(of: 60) {
            var batch = SampleBatch()
            batch.append(Sample(time: StoreBench.start / 1_000_000 + second * 1000, value: 1), to: up)
            #expect(try await bench.store.accept(batch, canRetry: true).message == "")
            await bench.store.maintain()
        }
    }

    private func seconds(in bench: StoreBench) throws -> [Int64] {
        let series: [Series] = try bench.store.series(
            matching: [LabelMatcher("job", equals: "node")], from: 0, to: .max)
        return series.flatMap(\.samples).map { $0.time / 1000 - StoreBench.start / StoreBench.second }
    }

    @Test func `a backlog is accepted after an outage, and is there after a restart`() async throws {
        let bench = try StoreBench()
        try await write(0...60, to: bench)
        try await bench.reopen { bench.advance(seconds: 900) }
        // The references of a console do not outlive its store.
        try await SampleBatchTests().write(120...900, to: bench)
        #expect(try seconds(in: bench) == Array(stride(from: 0, through: 900, by: 60)))
        try await bench.reopen()
        #expect(try seconds(in: bench) == Array(stride(from: 0, through: 900, by: 60)))
    }

    @Test func `a restart invents no up for the target of another Prometheus`() async throws {
        let bench = try StoreBench()
        try await write(0...0, to: bench)
        try await bench.reopen()
        bench.advance(seconds: 100)
        await bench.store.maintain()
        #expect(try seconds(in: bench) == [0] && bench.store.processes.isEmpty)
    }

    @Test func `exemplars and metadata are bounded`() async throws {
        let bench = try StoreBench()
        var batch = SampleBatch()
        for index in 0...20_000 {
            let exemplar = SeriesExemplar(series: up.labels, labels: [:], sample: Sample(time: 1, value: Double(index)))
            batch.exemplars.append(exemplar)
            if index == 20_000 { batch.exemplars.append(exemplar) }
            batch.metadata.append(MetricMetadata(name: "m\(index)"))
        }
        #expect(try await bench.store.accept(batch, canRetry: true).message.hasPrefix("1 metadata too_many_series"))
        let values: [Double] = bench.store.exemplars(matchingAny: [[]], from: 0, to: 1).map(\.sample.value)
        #expect(values.count == 20_000 && values.min() == 1)
        bench.advance(seconds: 7 * 3600)
        await bench.store.maintain()
        #expect(bench.store.metadata.isEmpty)
    }
}
