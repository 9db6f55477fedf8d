import ApusCoordination
import ApusSQL
import Crypto
import Testing

@testable import ApusApp
@testable import ApusSecurity
@testable import shop

@Suite struct SigningKeysTests {
    let clock = MovableClock()

    @Test func `instances share keys, rotate them once, and publish the old one until its tokens are gone`()
        async throws
    {
        let store = AuthStore(database: try await Fixtures.database(AuthStore.migrations))
        let instances = (0..<2).map { _ in
            SigningKeys(store: store, clock: clock.clock) { 86_400 }
        }
        let first = try await instances[0].current().id
        #expect(try await instances[1].current().id == first)
        clock.advance(seconds: 86_400)
        for instance in instances { try await instance.maintain() }
        #expect(try await instances[0].published().keys.count == 2)
        // The new key is published for a while before it signs.
        #expect(try await instances[1].current().id == first)
        clock.advance(seconds: SigningKeys.activationSeconds)
        let second = try await instances[1].current().id
        #expect(second != first)
        #expect(try await instances[0].current().id == second)
        clock.advance(seconds: AuthTunable.accessTokenSeconds.value(from: .int(.max)))
        try await instances[0].maintain()
        #expect(try await instances[0].published().keys.count == 2)
        clock.advance(seconds: JSONWebKeySet.maxAgeSeconds)
        try await instances[0].maintain()
        #expect(try await instances[0].published().keys.compactMap(\.keyID) == [second])
        #expect(try await instances[1].published().keys.compactMap(\.keyID) == [second])
    }
}

/// A verifier that caches the published keys for the maximum time must always know the key of a token.
@Suite struct KeyCachingTests {
    /// A verifier that fetches the keys only when its cache has expired.
    private struct Verifier {
        let begins: Int64
        var known: Set<String> = []
        var askedAt: Int64?
    }

    @Test func `every token is verifiable across rotations, from the first start on`() async throws {
        let clock = MovableClock()
        let store = AuthStore(database: try await Fixtures.database(AuthStore.migrations))
        let instances = (0..<2).map { _ in
            SigningKeys(store: store, clock: clock.clock) { SigningKeys.minRotationSeconds }
        }
        let step: Int64 = 10
        // There is one verifier for each moment at which the keys can be fetched.
        var verifiers = stride(from: 0, to: JSONWebKeySet.maxAgeSeconds, by: Int(step)).map { Verifier(begins: $0) }
        var endOfLastToken: [String: Int64] = [:]
        for now in stride(from: Int64(0), to: 2 * 3600, by: Int(step)) {
            let instance = instances[Int(now / step) % 2]
            if now % 30 == 0 { try await instance.maintain() }
            let signing = try await instance.current().id
            endOfLastToken[signing] = now + AuthTunable.accessTokenSeconds.value(from: .int(.max))
            let published = try await instances[Int(now / step + 1) % 2].published().keys.compactMap(\.keyID)
            #expect(published.count < JSONWebKeySet.maxKeys)
            let needed = endOfLastToken.filter { $0.value > now }.keys
            for index in verifiers.indices where verifiers[index].begins <= now {
                if verifiers[index].askedAt.map({ now - $0 >= JSONWebKeySet.maxAgeSeconds }) ?? true {
                    verifiers[index].known = Set(published)
                    verifiers[index].askedAt = now
                }
                try #require(verifiers[index].known.isSuperset(of: needed), "after \(now) s")
            }
            clock.advance(seconds: step)
        }
        #expect(endOfLastToken.count > 10)
    }

    @Test func `keys that an earlier version began to use stay in use`() async throws {
        let clock = MovableClock()
        let store = AuthStore(database: try await Fixtures.database(AuthStore.migrations))
        func key(_ id: String, age: Int64) -> StoredSigningKey {
            StoredSigningKey(
                id: id, privateKey: Array(P256.Signing.PrivateKey().rawRepresentation),
                createdAt: clock.milliseconds - age * 1000)
        }
        // The earlier version signed with a key that was ten seconds old.
        for key in [key("old", age: 86_400), key("new", age: 20)] {
            _ = try await store.rotate(to: key, unlessYoungerThan: clock.milliseconds) { _ in [] }
        }
        let keys = SigningKeys(store: store, clock: clock.clock) { 86_400 }
        try await keys.maintain()
        #expect(try await keys.published().keys.compactMap(\.keyID) == ["new", "old"])
        #expect(try await keys.current().id == "old")
        clock.advance(seconds: SigningKeys.activationSeconds)
        #expect(try await keys.current().id == "new")
    }
}
