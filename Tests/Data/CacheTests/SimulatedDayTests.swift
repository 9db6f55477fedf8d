import ApusCache
import ApusPrimitives
import ApusResilience
import TestSupport
import Testing

/// The real cache through a day, or its first hour, with each defence and without. It prints the rows of Benchmarks/Data/cache/RESULTS.md.
///
/// The readers of a step arrive together, and the origin responds after the last of them.
struct SimulatedDayTests {
    private struct Day {
        var reads = 0
        var loads = 0
        /// In one step, after the first ten minutes.
        var peakLoads = 0
        var waits = 0
        var stale = 0
        var failed = 0
    }

    private static let step = 20
    private static let steps = Search.count(3_600, of: 86_400) / step

    private func day(
        _ title: String, keys: Int, isFiltered: Bool = false, _ change: (inout CacheSettings) -> Void,
        reads: (_ step: Int, inout SeededRandom) -> [String]
    ) async throws -> Day {
        let (time, origin) = (ManualTime(), Origin((0..<keys).map(String.init)))
        var settings = CacheSettings(ttl: .seconds(600))
        (settings.jitter, settings.absenceTTL, settings.refreshAhead) = (0, .zero, 0)
        change(&settings)
        var source = origin.versioned
        if isFiltered { source.allKeys = { origin.keys } }
        let cache = Cache("day", settings: settings, origin: source, time: time.source, logger: quiet)
        var (day, random) = (Day(), SeededRandom(seed: Search.seed(1)))
        try await Background.with { background in
            background.run(cache)
            try await eventually { cache.statistics.isFiltering == isFiltered }
            for step in 0..<Self.steps {
                let (gate, before) = (origin.hold(), origin.loads)
                let readers = reads(step, &random).map { key in Task.immediate { try await cache.read(key) } }
                gate.send()
                for reader in readers {
                    let reading = try? await reader.value
                    day.reads += 1
                    day.waits += reading?.source == .origin ? 1 : 0
                    day.stale += reading?.isStale == true ? 1 : 0
                    day.failed += reading == nil ? 1 : 0
                }
                try await cache.settle()
                if step * Self.step >= 600 { day.peakLoads = max(day.peakLoads, origin.loads - before) }
                time.advance(by: .seconds(Self.step))
            }
        }
        day.loads = origin.loads
        print(
            "| \(title) | \([day.reads, day.loads, day.peakLoads, day.waits, day.stale, day.failed].map(String.init).joined(separator: " | ")) |"
        )
        return day
    }

    @Test func `remembered absence and the filter stop penetration`() async throws {
        // Half of the keys are dead links that come again, half are invented.
        func reads(_ step: Int, _ random: inout SeededRandom) -> [String] {
            (0..<5).flatMap { _ in ["dead \(random.next() % 10)", "invented \(random.next())"] }
        }
        let open = try await day("penetration, no defence", keys: 1_000, { _ in }, reads: reads)
        let absent = try await day(
            "… absence remembered for 10 min", keys: 1_000, { $0.absenceTTL = .seconds(600) }, reads: reads)
        let filtered = try await day(
            "… and a Bloom filter", keys: 1_000, isFiltered: true, { $0.absenceTTL = .seconds(600) }, reads: reads)
        #expect(
            open.loads > open.reads * 8 / 10 && absent.loads < open.loads * 65 / 100 && filtered.loads < open.loads / 50
        )
    }

    @Test func `refreshing hot keys stops breakdown`() async throws {
        func reads(_ step: Int, _ random: inout SeededRandom) -> [String] {
            Array(repeating: "0", count: 25) + ["\(1 + random.next() % 999)"]
        }
        let open = try await day("breakdown, one flight alone", keys: 1_000, { _ in }, reads: reads)
        let kept = try await day("… hot keys refreshed ahead", keys: 1_000, { $0.refreshAhead = 0.2 }, reads: reads)
        // Only the first readers of the hot key wait, and those of cold keys.
        #expect(kept.waits <= 25 + Self.steps && open.waits - kept.waits == 25 * (Self.steps / 30 - 1))
        #expect(kept.loads < open.loads * 11 / 10)
    }

    @Test func `jitter and a budget stop an avalanche`() async throws {
        func reads(_ step: Int, _ random: inout SeededRandom) -> [String] { (0..<80).map(String.init) }
        let open = try await day("avalanche, no defence", keys: 80, { _ in }, reads: reads)
        let spread = try await day("… jitter of 0.3", keys: 80, { $0.jitter = 0.3 }, reads: reads)
        let limited = try await day(
            "… a budget of 8 a step, and `staleIfError`", keys: 80,
            { ($0.loadRate, $0.staleIfError) = (.init(permits: 8, per: .seconds(Self.step)), .seconds(600)) },
            reads: reads)
        #expect(open.peakLoads == 80 && spread.peakLoads <= 30 && limited.peakLoads <= 8)
        // Only a cold start has nothing to serve.
        #expect(limited.failed == (1...9).reduce(0, +) * 8)
    }
}
