public import ApusCache
import ApusPrimitives
import ApusResilience
import Logging

extension RedisStore {
    public func lookUp(_ claim: CacheClaim, unlessFreshFor freshness: Duration?) async throws -> CacheLookup {
        try await translating {
            let reply = try await client.evaluate(
                StoreScripts.lookUp, keys: keys.entry(claim.key, in: claim.cache),
                arguments: [
                    claim.token, claim.ttl.redisMilliseconds,
                    freshness.map { String($0.milliseconds) } ?? "",
                ])
            let entry = try reply[1].optional.map {
                SharedEntry(
                    json: try $0.bytes(), version: Int64(try reply[4].text()),
                    freshFor: .milliseconds(try reply[2].integer()),
                    staleFor: .milliseconds(try reply[3].integer()))
            }
            let outcomes: [String: CacheLookup.Claim] = ["needless": .needless, "granted": .granted, "taken": .taken]
            return CacheLookup(entry: entry, claim: outcomes[try reply[0].text()] ?? .impossible)
        }
    }

    public func update(_ claim: CacheClaim, _ action: CacheClaim.Action) async throws -> Bool {
        let details: [any RedisArgument] =
            switch action {
            case .release: []
            case .extend: [claim.ttl.redisMilliseconds]
            case .fill(let entry):
                [
                    (entry.freshFor + entry.staleFor).redisMilliseconds, entry.staleFor.milliseconds,
                    entry.version.map(String.init) ?? "", entry.json,
                ]
            }
        return try await translating {
            try await client.evaluate(
                StoreScripts.update, keys: keys.entry(claim.key, in: claim.cache), arguments: [claim.token] + details)
        } == .integer(1)
    }

    /// Also publishes each key, because tracking reports only keys that Redis had, and an instance may hold one that
    /// Redis had no room for. An empty message stands for all keys.
    public func invalidate(_ invalidated: [String]?, in cache: String) async throws {
        let channel = keys.start(ofCache: cache)
        try await translating {
            let entries = invalidated?.map { keys.entry($0, in: cache) }
            if entries == nil {
                // Delete the claims first, or one might be filled after the scan for values has passed it.
                for start in [String(keys.companion("claim", of: channel).dropLast()), channel] {
                    try await client.scan(matching: StoreKeys.pattern(start)) {
                        try await send($0.map { RedisCommand("UNLINK", $0) })
                    }
                }
            }
            try await send(entries?.map { RedisCommand("UNLINK", $0) } ?? [])
            // Publish after deleting, or a listener might read the old entry again.
            try await send((entries?.map { $0[0] } ?? [""]).map { RedisCommand("PUBLISH", channel, $0) })
        }
    }

    public func watch(_ cache: String, _ changed: @escaping @Sendable (CacheChange) -> Void) async throws {
        let start = keys.start(ofCache: cache)
        var isTracking = true
        while true {
            do {
                try await Listening(
                    client: client, channels: [start], patterns: [], prefixes: isTracking ? [start] : nil
                ).run {
                    for change in Self.changes(by: $0, after: start) { changed(change) }
                }
            } catch let error as RedisError {
                // Some hosted servers forbid tracking. Pub/sub reports everything except other programs' writes.
                let isRejection = ["ERR", "NOPERM"].contains(error.code.rawValue)
                let backoff: Duration = isTracking && isRejection ? .zero : .seconds(10)
                client.logger.warning(
                    backoff == .zero
                        ? "Redis rejected client tracking; falling back to pub/sub" : "cannot watch a cache in Redis",
                    metadata: ["cache": "\(cache)", "error": "\(error)"])
                isTracking = backoff > .zero
                try await TimeSource.continuous.sleep(for: backoff)
            }
        }
    }

    private static func changes(by event: RedisEvent, after start: String) -> [CacheChange] {
        switch event {
        case .listening: [.began]
        case .interrupted: [.lost]
        case .flushed: [.all]
        case .message(let name, _): [name.isEmpty ? .all : .key(StoreKeys.key(of: name, after: start))]
        case .invalidated(let names): names.map { .key(StoreKeys.key(of: $0, after: start)) }
        }
    }

    private func send(_ commands: [RedisCommand]) async throws {
        var commands = commands
        for index in commands.indices { commands[index].isRepeatable = true }
        for reply in try await client.pipeline(commands) { try reply.get() }
    }
}
