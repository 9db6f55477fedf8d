import ApusCache
import ApusCoordination
import ApusKV
import ApusMessaging
import ApusPrimitives
import TestSupport
import Testing

struct FollowingTests {
    @Test func `changes in the coordination store invalidate, and after a gap only they do`() async throws {
        let store = EmbeddedStore()
        let cache = Cache("test", settings: CacheSettings(test: { _ in })) {
            try await store.get(Bytes("rows/\($0)"))?.value.text
        }
        let follower = RevisionInvalidator(cache, following: "rows/", in: store)
        func follow(until revision: Revision) async throws {
            let task = Task { try await follower.run() }
            try await eventually { follower.revision ?? .zero >= revision }
            task.cancel()
            _ = await task.result
        }
        try await follow(until: store.put("rows/b", "1"))
        for key in ["a", "b"] { _ = try await cache.read(key) }

        try await follow(until: store.put("rows/a", "1"))
        #expect(try await cache.value(for: "a") == "1")
        #expect(try await cache.read("b").source == .process)

        try await store.delete("rows/a")
        try await store.put("other", "")
        try await store.compact(at: store.put("other", ""))
        try await follow(until: store.revision)
        #expect(try await cache.value(for: "a") == nil)
        #expect(try await cache.read("b").source == .origin)
    }

    @Test func `a message invalidates on every instance`() async throws {
        let (folder, origin, store) = (try TemporaryDirectory(), Origin(), EmbeddedCacheStore())
        let broker = try EmbeddedBroker(directory: folder.path, logger: quiet)
        try await Background.with { background in
            let caches = (0..<2).map { _ in background.run(Cache("test", store: store) { try await origin.load($0) }) }
            let group = ConsumerGroup("cache", topic: "changes")
            try await background.run(broker).declare(Topic("changes"))
            try await broker.declare(group)
            background.run(
                Subscriber(group, on: broker, logger: quiet) { try await caches[0].invalidate($0.message.text) })
            try await eventually { caches[1].statistics.isWatching }
            try await caches[1].warm()
            origin.write()
            try await broker.publish(Message("k"), to: "changes")
            try await eventually(within: .seconds(40)) { try await caches[1].value(for: "k") == 2 }
        }
        await broker.close()
    }
}
