import ApusCache
import ApusPrimitives
import ApusResilience
import TestSupport
import Testing

extension StoreCheck {
    static let caches = [
        StoreCheck("instances share one load, and its value or its absence") { stage in
            let (caches, gate) = (
                [try await stage.cache(), try await stage.cache(), try await stage.cache()], stage.origin.hold()
            )
            let readers = (0..<30).map { reader in
                Task { try await caches[reader % 3].value(for: reader < 15 ? "k" : "none") }
            }
            try await eventually { stage.origin.running == 2 && caches.allSatisfy { $0.statistics.reads == 10 } }
            gate.send()
            for (index, reader) in readers.enumerated() { #expect(try await reader.value == (index < 15 ? 1 : nil)) }
            #expect(try await stage.cache().read("k").source == .store)
            #expect(stage.origin.loads == 2)
        },
        StoreCheck("an invalidation reaches every instance, for keys of any spelling") { stage in
            let (writer, reader) = (try await stage.cache(), try await stage.cache())
            let keys = ["", "{a}b", "}{", "%7B", "a b\r\n*", "\u{E9}", "e\u{301}"]
            for (index, key) in keys.enumerated() {
                for _ in 0...index { stage.origin.write(key) }
                try await reader.warm(key)
            }
            for (index, key) in keys.enumerated() {
                #expect(try await reader.value(for: key) == index + 1)
                stage.origin.write(key)
                try await writer.invalidate(key)
                #expect(try await writer.value(for: key) == index + 2)
                try await eventually { try await reader.value(for: key) == index + 2 }
            }
            for key in keys { stage.origin.write(key) }
            try await writer.invalidateAll()
            for (index, key) in keys.enumerated() {
                try await eventually { try await reader.value(for: key) == index + 3 }
            }
        },
        StoreCheck("a value that was read before a write is not stored after it") { stage in
            let (slow, writer, gate) = (try await stage.cache(), try await stage.cache(), stage.origin.hold())
            async let early = slow.value(for: "k")
            try await eventually { stage.origin.running == 1 }
            stage.origin.write()
            try await writer.invalidate("k")
            gate.send()
            #expect(try await early == 1)
            #expect(try await [writer.value(for: "k"), slow.value(for: "k")] == [2, 2])
        },
        StoreCheck("when the instance that loads fails or dies, another takes over") { stage in
            let (first, second, gate) = (try await stage.cache(), try await stage.cache(), stage.origin.hold())
            let quitter = Task { try await first.read("k") }
            try await eventually { stage.origin.running == 1 }
            stage.origin.stopHolding()
            async let heir = second.value(for: "k")
            quitter.cancel()
            #expect(try await heir == 1)
            gate.send()
            let dead = CacheClaim(cache: stage.name, key: "other", token: "dead", ttl: .milliseconds(50))
            #expect(try await stage.store().lookUp(dead, unlessFreshFor: .zero).claim == .granted)
            #expect(try await second.read("other").source == .origin)
            #expect(try await !stage.store().update(dead, .extend))
        },
        StoreCheck("an instance serves the expired value of another when the origin fails") { stage in
            let change: @Sendable (inout CacheSettings) -> Void = {
                ($0.ttl, $0.staleIfError) = (.milliseconds(1), .seconds(600))
            }
            _ = try await stage.cache(change).read("k")
            stage.origin.setDown(true)
            let other = try await stage.cache(change)
            try await eventually { try await other.read("k").isStale }
            #expect(try await other.value(for: "k") == 1)
        },
        StoreCheck("a value of another type is replaced; a megabyte is shared as a value, and passed through as a key")
        { stage in
            _ = try await stage.cache().read("k")
            let (loads, megabyte) = (Locked(0), String(repeating: "x", count: 1 << 20))
            func texts() throws -> Cache<String> {
                Cache(stage.name, store: try stage.store(), settings: CacheSettings(test: { _ in })) { key in
                    loads.withLock { $0 += 1 }
                    return key == "huge" ? megabyte + megabyte : megabyte
                }
            }
            for key in ["k", "huge", megabyte] {
                let before = loads.withLock { $0 }
                for cache in [try texts(), try texts()] {
                    #expect(try await cache.value(for: key)?.utf8.count ?? 0 >= 1 << 20)
                }
                #expect(loads.withLock { $0 } - before == (key == "k" ? 1 : 2))
            }
        },
        StoreCheck("a reader who asks for it never goes back, though invalidations are lost") { stage in
            let (ahead, behind) = (try await stage.cache { $0.maxWeight = 0 }, try await stage.cache())
            try await behind.warm()
            stage.origin.write()
            #expect(try await behind.value(for: "k") == 1)
            #expect(try await behind.read("k", notOlderThan: 2).version == 2)
            #expect(try await ahead.value(for: "k") == 2)
            await expectError(.tooOld) { try await behind.read("k", notOlderThan: .max) }
            #expect(try await ahead.read("k").source == .store)
        },
        StoreCheck("without a tier in the process, a read misses no confirmed invalidation, though it hears of none") {
            stage in
            let settings = CacheSettings(test: { $0.maxWeight = 0 })
            let (deaf, gate) = (
                Cache(stage.name, store: try stage.store(), settings: settings, origin: stage.origin.versioned),
                stage.origin.hold()
            )
            async let early = deaf.value(for: "k")
            try await eventually { stage.origin.running == 1 }
            stage.origin.write()
            try await stage.cache().invalidate("k")
            let late = Task.immediate { try await deaf.value(for: "k") }
            gate.send()
            #expect(try await [early, late.value] == [1, 2])
        },
        StoreCheck("among concurrent writes, nobody reads less than was confirmed to it") { stage in
            try await stage.churn(
                try await [stage.cache(), stage.cache()], until: { $0 >= Search.count(40, of: 5_000) })
        },
    ]
}

extension Stage {
    /// Each instance writes, invalidates and reads a few keys until `isOver` says so of its round; then all must agree.
    func churn(_ caches: [Cache<Int>], until isOver: @escaping @Sendable (Int) -> Bool) async throws {
        let keys = ["a", "b", "c", "d"]
        try await withThrowingDiscardingTaskGroup { group in
            for (seed, cache) in (caches + caches).enumerated() {
                group.addTask {
                    var (random, seen) = (SeededRandom(seed: UInt64(seed)), [String: Int]())
                    let reader = MonotonicReader(of: cache)
                    for _ in (0...).lazy.prefix(while: { !isOver($0) }) {
                        let key = keys[Int(random.next() % 4)]
                        if random.next().isMultiple(of: 3) {
                            let written = origin.write(key)
                            try? await cache.invalidate(key)
                            #expect(try await cache.value(for: key) ?? 0 >= written)
                        }
                        let value = try await reader.read(key).value ?? 0
                        #expect(value >= seen.updateValue(value, forKey: key) ?? 0)
                        await Task.yield()
                    }
                }
            }
        }
        for key in keys {
            let last = try await origin.load(key)
            for cache in caches { try await eventually { try await cache.value(for: key) == last } }
        }
    }
}
