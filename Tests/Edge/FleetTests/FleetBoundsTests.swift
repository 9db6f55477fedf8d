import ApusDevice
import ApusFleet
import ApusPrimitives
import ApusResilience
import TestSupport
import Testing

struct FleetBoundsTests {
    private func report(_ stream: UInt64, _ sequence: Int) throws -> EdgeReport {
        try EdgeReport(device: "d", stream: stream, sequence: sequence, content: .event([]))
    }

    @Test(arguments: Search.seeds(3, of: 1...500))
    func `reports in any order are new exactly once, also through a checkpoint`(seed: UInt64) throws {
        var (random, seen, model) = (SeededRandom(seed: seed), SeenReports(), Set<EdgeReport>())
        for step in 0..<600 {
            let report = try report(random.next() % 3, Int(random.next() % 100))
            #expect(seen.insert(report) == model.insert(report).inserted)
            var reader = ByteReader(step % 100 == 0 ? ByteWriter.bytes(seen.write) : [])
            if reader.remaining > 0 { seen = try SeenReports(from: &reader) }
        }
    }

    @Test func `at its limits the set of seen reports evicts the oldest`() throws {
        var seen = SeenReports()
        for sequence in 0...SeenReports.maxRunsOfStream { seen.insert(try report(0, 2 * sequence)) }
        #expect(try seen.runCount == SeenReports.maxRunsOfStream && !seen.contains(report(0, 1)))
        for stream in 1...UInt64(SeenReports.maxRuns) { seen.insert(try report(stream, 1)) }
        #expect(try seen.runCount <= SeenReports.maxRuns && seen.contains(report(UInt64(SeenReports.maxRuns), 1)))
        #expect(try !seen.contains(report(1, 1)))
    }

    @Test func `a cache stays within its size limit and keeps recently used entries`() {
        var cache = ReadingCache(tier: .edge, maxBytes: 10_000)
        let reading = EdgeReading(
            value: [UInt8](repeating: 0, count: 500), tier: .cloud, age: .zero, policy: ReadPolicy())
        for key in 0..<100 {
            _ = cache.store(reading, for: Bytes("\(key)"), at: .zero)
            #expect(cache.reading("0", at: .zero) != nil)
            #expect(cache.bytes <= 10_000)
        }
        #expect(cache.reading("1", at: .zero) == nil)
    }

    @Test(arguments: Search.seeds(1, of: 1...50))
    func `5,000 nodes come back from an outage at the center's pace`(seed: UInt64) {
        var (random, pacer, backOff) = (
            SeededRandom(seed: seed), AdmissionPacer(perSecond: 200), UplinkSettings().backOff
        )
        let back = MonotonicTime.zero + .seconds(Int.random(in: 1...600, using: &random))
        // For each second, the nodes that retry then, with their failure counts.
        var due = [Int: [(at: MonotonicTime, failures: Int)]](uniqueKeysWithValues: [
            (0, Array(repeating: (.zero, 0), count: 5_000))
        ])
        var (handshakes, attempts, second) = ([Int64: Int](), 0, 0)
        while !due.isEmpty {
            while let batch = due.removeValue(forKey: second) {
                for (at, failures) in batch.sorted(by: { $0.at < $1.at }) {
                    if at >= back { attempts += 1 }
                    if at >= back, let wait = pacer.admit(at: at) {
                        handshakes[(at + wait).nanoseconds / 1_000_000_000, default: 0] += 1
                    } else {
                        let next = at + backOff.delay(afterAttempt: failures + 1, using: &random)
                        due[Int(next.nanoseconds / 1_000_000_000), default: []].append((next, failures + 1))
                    }
                }
            }
            second += 1
        }
        #expect(handshakes.values.max() ?? 0 <= 200)
        #expect(attempts < 5 * 5_000)
        #expect(MonotonicTime.zero + .seconds(second) - back < .seconds(120))
    }
}
