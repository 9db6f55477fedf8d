import ApusPrimitives
import ApusResilience
import Crypto
import TestSupport
import Testing

@testable import ApusSecurity

@Suite struct PublishedKeysTests {
    let time = ManualTime()
    let key = P256.Signing.PrivateKey()

    final class Publisher: Sendable {
        let state = Locked((ids: ["k1"], calls: 0, isUnavailable: false))
        let key: P256.Signing.PublicKey

        init(key: P256.Signing.PublicKey) { self.key = key }

        func ask() throws -> JSONWebKeySet {
            let (ids, isUnavailable) = state.withLock { state in
                state.calls += 1
                return (state.ids, state.isUnavailable)
            }
            if isUnavailable { throw SecurityError("away") }
            return JSONWebKeySet(keys: ids.map { JSONWebKeySet.Key(key, keyID: $0) })
        }

        var calls: Int { state.withLock { $0.calls } }
    }

    @Test func `concurrent callers share one fetch, and made-up key IDs cause few more`() async throws {
        let publisher = Publisher(key: key.publicKey)
        let keys = PublishedKeys(time: time.source) { try publisher.ask() }
        try await withThrowingTaskGroup(of: Void.self) { group in
            for _ in 0..<50 { group.addTask { _ = try #require(try await keys.keys("k1").first) } }
            try await group.waitForAll()
        }
        #expect(publisher.calls == 1)
        for index in 0..<100 { #expect(try await keys.keys("made-up-\(index)").first == nil) }
        #expect(publisher.calls == 1)
        time.advance(by: .seconds(5))
        #expect(try await keys.keys("made-up").first == nil)
        #expect(publisher.calls == 2)
    }

    @Test func `a new key is found, a withdrawn one forgotten`() async throws {
        let publisher = Publisher(key: key.publicKey)
        let keys = PublishedKeys(time: time.source) { try publisher.ask() }
        #expect(try await keys.keys("k1").first != nil)
        publisher.state.withLock { $0.ids = ["k2"] }
        #expect(try await keys.keys("k2").first == nil)
        time.advance(by: .seconds(5))
        #expect(try await keys.keys("k2").first != nil)
        #expect(try await keys.keys("k1").first == nil)
    }

    @Test func `keys are refreshed early, and not kept beyond their maximum age`() async throws {
        let publisher = Publisher(key: key.publicKey)
        let keys = PublishedKeys(time: time.source) { try publisher.ask() }
        #expect(try await keys.keys("k1").first != nil)
        publisher.state.withLock { $0.ids = ["k2"] }
        time.advance(by: .seconds(JSONWebKeySet.maxAgeSeconds / 2))
        #expect(try await keys.keys("k1").first != nil)
        #expect(try await keys.keys("k2").first != nil)
        #expect(publisher.calls == 2)
        publisher.state.withLock { $0.ids = ["k3"] }
        time.advance(by: .seconds(JSONWebKeySet.maxAgeSeconds))
        #expect(try await keys.keys("k2").first == nil)
        #expect(try await keys.keys("k3").first != nil)
        // A key that may be new is not rejected as unknown.
        publisher.state.withLock { $0.isUnavailable = true }
        time.advance(by: .seconds(JSONWebKeySet.maxAgeSeconds))
        await #expect(throws: PublishedKeys.Unavailable.self) { try await keys.keys("k4").first }
        #expect(try await keys.keys("k3").first != nil)
    }

    @Test func `the last good keys stay in use, and having none is an error`() async throws {
        let publisher = Publisher(key: key.publicKey)
        let keys = PublishedKeys(time: time.source) { try publisher.ask() }
        publisher.state.withLock { $0.isUnavailable = true }
        await #expect(throws: PublishedKeys.Unavailable.self) { try await keys.keys("k1").first }
        publisher.state.withLock { $0.isUnavailable = false }
        time.advance(by: .milliseconds(200))
        #expect(try await keys.keys("k1").first != nil)
        publisher.state.withLock { $0.isUnavailable = true }
        time.advance(by: .seconds(3600))
        #expect(try await keys.keys("k1").first != nil)
    }
}
