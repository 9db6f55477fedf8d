import ApusObservability
import ApusPrimitives
import ApusPromQL
import ApusStorage
import ApusTelemetryStore
import Foundation
import TestSupport
import Testing

struct TelemetryFileTests {
    @Test func `the files stay within their bytes, and a flood of lines costs no span`() async throws {
        let bench = try StoreBench { $0.maximumBytes = 1 << 20 }
        try await bench.store.ingest(TelemetryBatch(spans: [bench.span(1)]))
        for round in 0..<200 { try await bench.write("\(round) " + String(repeating: "x", count: 8000)) }
        #expect(try bench.files("").reduce(0) { try $0 + Data(contentsOf: $1).count } <= 1 << 20)
        let kept = try await bench.messages().compactMap { Int($0.prefix { $0 != " " }) }
        #expect(kept.count > 40 && kept == Array(200 - kept.count..<200))
        #expect(try await bench.store.trace(.number(1)) != nil)
    }

    @Test func `data older than the retention is removed from files and memory`() async throws {
        let bench = try StoreBench { $0.retention = .seconds(600) }
        try await bench.write("old")
        try await bench.push(bench.metric("old", [:], .gauge(1)))
        bench.advance(seconds: 500)
        await bench.store.maintain()
        try await bench.write("new")
        bench.advance(seconds: 200)
        await bench.store.maintain()
        #expect(try await bench.messages() == ["new"])
        bench.advance(seconds: 700)
        await bench.store.maintain()
        #expect(try bench.files("logs-").isEmpty && bench.series("old").isEmpty)
    }

    @Test(arguments: Search.seeds(30, of: 1...3000))
    func `a torn or damaged file opens, loses little and invents nothing`(seed: UInt64) async throws {
        var random = SeededRandom(seed: seed)
        let bench = try StoreBench()
        for round in 0..<10 {
            try await bench.write("\(round)")
            try await bench.push(bench.metric("count", [:], .counter(Double(round * round))))
        }
        let before = try bench.series("count")[0].samples
        let isTorn = seed % 2 == 0
        try await bench.reopen {
            for file in try bench.files("logs-") + bench.files("samples-") {
                var bytes = try Data(contentsOf: file)
                let place = Int.random(in: DiskFrame.headerBytes..<bytes.count, using: &random)
                if isTorn { bytes = bytes.prefix(place) } else { bytes[place] ^= .random(in: 1...255, using: &random) }
                try bytes.write(to: file)
            }
        }
        let (lines, all) = (try await bench.messages(), (0..<10).map { "\($0)" })
        #expect(isTorn ? all.starts(with: lines) : lines.count >= 9 && lines == all.filter(lines.contains))
        #expect(try before.starts(with: bench.series("count").first?.samples ?? []))
        try await bench.write("later")
        #expect(try await bench.messages().last == "later")
    }

    @Test func `a full disk drops and counts, queries of metrics go on, and writing resumes`() async throws {
        let isFull = Locked(false)
        var disk = Disk.posix
        disk.write = { file, bytes, offset in
            guard isFull.withLock({ $0 }) else { return Disk.posix.write(file, bytes, offset) }
            return bytes.count > 20
                ? Disk.posix.write(file, UnsafeRawBufferPointer(rebasing: bytes[..<20]), offset) : -Int(ENOSPC)
        }
        let bench = try StoreBench(disk: disk)
        for (value, full) in [(1.0, false), (2, true), (3, true), (4, false)] {
            isFull.withLock { $0 = full }
            try await bench.write("\(Int(value))")
            try await bench.push(bench.metric("count", [:], .counter(value)))
        }
        #expect(bench.dropped["logs disk"] == 2 && bench.store.isDiskFailing)
        #expect(try bench.current("apus_console_dropped_total", by: "signal")["logs"] == 2)
        #expect(try bench.series("count")[0].samples.map(\.value) == [1, 2, 3, 4])
        try await bench.reopen()
        #expect(try await bench.messages() == ["1", "4"])
        #expect(try bench.series("count")[0].samples.map(\.value) == [1, 4])
        #expect(bench.store.statistics.damagedBytes == 0)
    }

    @Test func `while the disk hangs, batches are rejected with the code behind`() async throws {
        let (gate, isWaiting) = (DispatchSemaphore(value: 0), Locked(true))
        var disk = Disk.posix
        disk.write = { file, bytes, offset in
            if !isWaiting.withLock({ was in
                defer { was = true }
                return was
            }) {
                gate.wait()
            }
            return Disk.posix.write(file, bytes, offset)
        }
        let bench = try StoreBench(disk: disk) { $0.maximumWaitingRecords = 1 }
        let (store, batch) = (bench.store, TelemetryBatch(logs: [bench.line("first")]))
        isWaiting.withLock { $0 = false }
        async let first: Void = store.ingest(batch)
        try await eventually { isWaiting.withLock { $0 } }
        let rejection = await #expect(throws: TelemetryStoreError.self) { try await store.ingest(batch) }
        #expect(rejection?.code == .behind && store.routes().isEmpty)
        await store.ingestOrDrop(batch)
        #expect(store.statistics.dropped.map { "\($0.count) \($0.signal) \($0.reason)" } == ["1 logs behind"])
        gate.signal()
        try await first
        #expect(try await bench.messages() == ["first"])
    }

    @Test func `a directory in use and a later format are rejected with the reason`() async throws {
        let bench = try StoreBench()
        try await bench.write("one")
        let inUse = #expect(throws: TelemetryStoreError.self) {
            try TelemetryStore(folder: bench.folder.path, logger: StoreBench.logger)
        }
        #expect(inUse?.message.contains("is in use by another console") == true)
        let head = DiskFrame.encode(Array("apus telemetry".utf8) + [99, 0, 0, 0], index: .max)
        let later = await #expect(throws: TelemetryStoreError.self) {
            try await bench.reopen {
                try Data(head).write(to: bench.folder.url.appending(path: DiskFolder.name("logs-", 1)))
            }
        }
        #expect(later?.message.contains("has format 99") == true)
    }
}
