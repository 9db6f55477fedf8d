import ApusCache
import ApusPrimitives
import Foundation
import TestSupport
import Testing

struct LocalCacheTests {
    /// Counts its instances.
    private final class Counted: Sendable {
        let key: Int
        let alive: Locked<Int>

        init(_ key: Int, among alive: Locked<Int>) {
            (self.key, self.alive) = (key, alive)
            alive.withLock { $0 += 1 }
        }

        deinit { alive.withLock { $0 -= 1 } }
    }

    /// Few hashes for many keys.
    private struct Clumsy: Hashable {
        let number: Int

        func hash(into hasher: inout Hasher) { hasher.combine(number % 7) }
    }

    @Test(arguments: Search.seeds(10, of: 1...1_000))
    func `it gives the last value or none, within its weight, and evicts only when it is full`(seed: UInt64) {
        var random = SeededRandom(seed: seed)
        let (time, maxWeight) = (ManualTime(), [1, 10, 100, 100_000][Int(seed % 4)])
        let cache = LocalCache<Clumsy, Int>(maxWeight: maxWeight, time: time.source)
        var model: [Clumsy: (value: Int, expires: MonotonicTime)] = [:]
        for step in 0..<2_000 {
            let key = Clumsy(number: .random(in: 0..<60, using: &random))
            switch Int.random(in: 0..<100, using: &random) {
            case 0..<40:
                let weight = Int.random(in: -1...12, using: &random)
                let ttl: Duration? =
                    Bool.random(using: &random) ? .seconds(Int.random(in: 1...20, using: &random)) : nil
                cache.set(step, for: key, weight: weight, ttl: ttl)
                model[key] = weight > maxWeight ? nil : (step, ttl.map { time.now + $0 } ?? .distantFuture)
                #expect(cache[key] == model[key]?.value)
            case 40..<50:
                cache.remove(key)
                model[key] = nil
            case 50..<55: time.advance(by: .seconds(1))
            case 55: cache.removeExpired()
            default:
                let (found, expected) = (cache[key], model[key].flatMap { time.now < $0.expires ? $0.value : nil })
                #expect(found == expected || found == nil && cache.statistics.evictions > 0)
            }
            #expect(cache.statistics.weight <= maxWeight)
        }
        #expect(maxWeight < 1_000 || cache.statistics.evictions == 0)
        cache.removeAll()
        #expect(cache.statistics.weight == 0 && cache.statistics.count == 0)
    }

    @Test func `threads read whole values while others replace and evict them, and all are freed`() {
        let (alive, wrong, rounds) = (Locked(0), Locked(0), Search.count(30_000, of: 5_000_000))
        do {
            let cache = LocalCache<Int, Counted>(maxWeight: 200)
            let done = DispatchGroup()
            for thread in 0..<4 {
                done.enter()
                Thread.detachNewThread {
                    defer { done.leave() }
                    var random = SeededRandom(seed: UInt64(thread))
                    for round in 0..<rounds {
                        let key = Int(random.next() % 400)
                        if let found = cache[key], found.key != key { wrong.withLock { $0 += 1 } }
                        if round % 8 == thread { cache.set(Counted(key, among: alive), for: key) }
                        if round % 10_000 == thread { cache.removeAll() }
                    }
                }
            }
            done.wait()
            cache.removeExpired()
            #expect(cache.statistics.hits + cache.statistics.misses == 4 * rounds)
            #expect(alive.withLock { $0 } == cache.statistics.count)
            cache.removeAll()
        }
        #expect(alive.withLock { $0 } == 0)
        #expect(wrong.withLock { $0 } == 0)
    }

    @Test func `values end with their cache, and expired ones with later writes`() {
        let (alive, time) = (Locked(0), ManualTime())
        do {
            let cache = LocalCache<Int, Counted>(maxWeight: 10_000, time: time.source)
            for key in 0..<1_000 { cache.set(Counted(key, among: alive), for: key, ttl: .seconds(1)) }
            time.advance(by: .seconds(1))
            for _ in 0..<2_000 { cache.set(Counted(0, among: alive), for: 0) }
            #expect(cache.statistics.count == 1 && alive.withLock { $0 } <= 65)
        }
        #expect(alive.withLock { $0 } == 0)
    }

    @Test func `a loop keeps a part of itself, a scan displaces nothing, and new favourites replace the old`() {
        let cache = LocalCache<Int, Int>(maxWeight: 500)
        func hitRate(_ keys: some Collection<Int>, rounds: Int = 1) -> Double {
            var hits = 0
            for key in repeatElement(keys, count: rounds).joined() {
                if cache[key] == nil { cache.set(key, for: key) } else { hits += 1 }
            }
            return Double(hits) / Double(keys.count * rounds)
        }
        // Least-recently-used has no hit in the loop, and loses all to the scan.
        #expect(hitRate(0..<1_000, rounds: 20) > 0.44)
        #expect(hitRate(2_000..<2_400, rounds: 10) > 0.7)
        #expect(hitRate(10_000..<20_000) == 0)
        #expect(hitRate(2_000..<2_400) > 0.95)
    }

    @Test func `a Bloom filter has no false negatives, and few false positives`() {
        var filter = BloomFilter(capacity: 2_000, falsePositiveRate: 0.01)
        for key in 0..<2_000 { filter.insert("member \(key)") }
        #expect((0..<2_000).allSatisfy { filter.mayContain("member \($0)") })
        #expect((50...150).contains((0..<10_000).count { filter.mayContain("stranger \($0)") }))
        #expect(!BloomFilter(capacity: -1, falsePositiveRate: .nan).mayContain(""))
    }
}
