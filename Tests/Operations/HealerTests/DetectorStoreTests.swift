import ApusConsole
import ApusHealing
import ApusPrimitives
import ApusStorage
import ApusTelemetryStore
import Foundation
import Logging
import TestSupport
import Testing

@testable import ApusHealer

struct DetectorStoreTests {
    private let files: TemporaryDirectory
    private let folder: DiskFolder
    private let lines: Locked<[String]>
    private let logger: Logger

    init() throws {
        let lines = Locked<[String]>([])
        self.lines = lines
        logger = Logger(label: "test") { _ in LogRecorder(lines, level: .error) }
        files = try TemporaryDirectory()
        folder = DiskFolder(path: files.file("healer"))
        try folder.create()
    }

    /// Returns the number of symptoms in each second.
    @discardableResult
    private func feed(_ judge: inout SymptomJudge, cores: Double, seconds: Range<Int64>) -> [Int] {
        seconds.map { second in
            var view = SystemView(time: 1000 * second)
            view.gauges = [.init(.cpu, at: Place("cart", "cart-1"), cores)]
            view.calls = [.init(at: Place("cart"), peer: "stock", count: 10, errors: 0, seconds: 0.1)]
            return judge.judge(view).count
        }
    }

    private var trained: SymptomJudge {
        var judge = SymptomJudge()
        feed(&judge, cores: 0.1, seconds: 0..<40)
        return judge
    }

    @Test func `a fault that began while the healer was down for a day is seen, but a cold start is not`() async {
        await DetectorStore(folder: folder, logger: logger).save(trained)
        var restored = await DetectorStore(folder: folder, logger: logger).load(at: 86_400_000)
        #expect(restored.snapshot() == trained.snapshot())
        _ = restored.judge(SystemView(time: 86_400_000))
        let symptoms = feed(&restored, cores: 2, seconds: 86_401..<86_416)
        #expect(symptoms.firstIndex(of: 1) == 12)
        var fresh = SymptomJudge()
        #expect(feed(&fresh, cores: 2, seconds: 86_401..<86_416).allSatisfy { $0 == 0 })
        #expect(lines.withLock { $0.isEmpty })
    }

    @Test func `a damaged file is reported and kept, and the detectors start anew`() async throws {
        let damaged = Array(trained.snapshot().dropLast(100))
        try folder.replace(DetectorStore.name, with: damaged)
        let judge = await DetectorStore(folder: folder, logger: logger).load(at: 0)
        #expect(judge.snapshot() == SymptomJudge().snapshot())
        #expect(try folder.contents(of: DetectorStore.rejectedName) == damaged)
        let line = try #require(lines.withLock { $0.first })
        #expect(line.contains("checksum") && line.contains(folder.file(DetectorStore.name)))
    }

    @Test func `a failed save is reported`() async {
        await DetectorStore(folder: DiskFolder(path: files.file("missing")), logger: logger).save(SymptomJudge())
        #expect(lines.withLock { $0.first }?.contains("cannot save") == true)
    }

    @Test func `the detectors are saved once per interval`() async throws {
        var store = DetectorStore(folder: folder, logger: logger)
        let due = ContinuousClock.now + DetectorStore.saveInterval
        for (time, isSaved) in [(due - DetectorStore.saveInterval / 2, false), (due, true), (due + .seconds(1), false)]
        {
            try folder.remove(DetectorStore.name)
            await withDiscardingTaskGroup { store.saveIfDue(SymptomJudge(), at: time, in: &$0) }
            #expect(folder.has(DetectorStore.name) == isSaved)
        }
    }

    @Test func `a healer restores its detectors when it starts, and saves them when it stops`() async throws {
        var sources = ConsoleSources(telemetry: try TelemetryStore(folder: files.file("telemetry"), logger: logger))
        let healer = try Healer(.ask, joining: &sources, folder: folder.path, logger: logger)
        // A save removes the draft of an earlier one, which shows that the file was written again.
        try folder.replace(DetectorStore.name, with: trained.snapshot())
        try folder.replace("\(DetectorStore.name).new", with: [0])
        let running = Task { await healer.run() }
        running.cancel()
        await running.value
        #expect(!folder.has("\(DetectorStore.name).new"))
        #expect(try folder.contents(of: DetectorStore.name) == trained.snapshot())
    }
}
