import ApusCache
import ApusCoordination
import Foundation
import TestSupport
import TestTiers
import Testing

@testable import ApusRedis

struct PythonPeerTests {
    @Test(.tags(.system), arguments: RedisDeployment.Kind.allCases.prefix(Search.count(1, of: 3)))
    func `PyPI's redis reads and writes the same keys, locks and limits`(kind: RedisDeployment.Kind) async throws {
        let url = try await RedisDeployment.shared(kind).url
        try await Stage.at(url) { stage in
            @Sendable func python(_ requests: String...) async throws -> [Substring] {
                try await ForeignProgram(
                    ["python3", "Data/CacheTests/Stores/peer.py", url, stage.name], in: ForeignProgram.tests
                )
                .run(input: requests.joined(separator: "\n")).split(separator: "\n")
            }
            let cache = try await stage.cache { $0.staleIfError = .seconds(600) }
            let (mutex, limiter) = (try stage.locks("swift").mutex(stage.name), try stage.limiter(permits: 10))
            try await cache.warm()
            #expect(await limiter.admitted(of: 3) == 3)
            let first = try await mutex.withLock { _ in
                try await python("get k", "set k 7", "lock", "holder", "take 4", "revoke t")
            }
            #expect(first == ["1", "True", "False", "swift", "4", "True"])
            try await eventually { try await cache.value(for: "k") == 7 }
            #expect(try await RevokedTokens(stage.name, store: stage.store()).contains("t"))
            #expect(await limiter.admitted(of: 9) == 3)

            #expect(try await python("delete k", "lock", "take 1") == ["1", "True", "0"])
            try await eventually { try await cache.value(for: "k") == 1 }
            let busy = await #expect(throws: CoordinationError.self) {
                try await mutex.withLock(waitingAtMost: .zero) { _ in }
            }
            #expect(busy?.message.contains("held by python") == true)
            async let taken = mutex.withLock { _ in true }
            _ = try await python("unlock")
            #expect(try await taken)
        }
    }

    @Test func `the manual shows the script of the limits`() throws {
        #expect(
            try PageSamples.blocks(of: "docs/guides/data/redis.md", from: "```lua", to: "```") == [
                StoreScripts.reserve.source
            ])
    }
}
