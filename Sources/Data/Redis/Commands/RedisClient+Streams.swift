public import ApusPrimitives

/// An entry of a stream.
public struct RedisStreamEntry: Hashable, Sendable {
    /// Such as `1700000000000-0`.
    public let id: String
    /// Empty for a pending entry that has been deleted.
    public let fields: [String: Bytes]

    fileprivate static func all(in reply: RedisValue) throws -> [Self] {
        try reply.elements().compactMap(\.optional).map { entry in
            Self(id: try entry[0].text(), fields: try entry[1].optional?.fields().mapValues { try $0.bytes() } ?? [:])
        }
    }
}

extension RedisClient {
    /// - Parameter maxLength: about how many entries the stream keeps; nil for all.
    /// - Returns: the ID of the entry.
    @discardableResult
    public func streamAdd(_ key: String, _ fields: [String: Bytes], maxLength: Int? = nil) async throws -> String {
        try await send("XADD", key, maxLength.map { ["MAXLEN", "~", String($0)] }, "*", fields.asArguments).text()
    }

    /// Returns the entries after the ID `last`, or none if none arrives within `timeout`.
    public func streamRead(
        _ key: String, after last: String = "0", count: Int = 100, waitingAtMost timeout: Duration = .zero
    )
        async throws -> [RedisStreamEntry]
    {
        try Self.entries(await send("XREAD", "COUNT", count, Self.block(timeout), "STREAMS", key, last))
    }

    /// Creates a group, and its stream if need be.
    ///
    /// - Parameter last: the group gets the entries after this ID; `$` for new ones only.
    /// - Returns: false if the group already existed.
    @discardableResult
    public func streamCreateGroup(_ key: String, group: String, after last: String = "0") async throws -> Bool {
        do {
            try await send("XGROUP", "CREATE", key, group, last, "MKSTREAM")
            return true
        } catch let error as RedisError where error.code.rawValue == "BUSYGROUP" {
            return false
        }
    }

    /// Entries that no consumer of the group has had. They are pending until they are acknowledged.
    public func streamRead(
        _ key: String, group: String, consumer: String, count: Int = 100, waitingAtMost timeout: Duration = .zero
    ) async throws -> [RedisStreamEntry] {
        try Self.entries(
            await send("XREADGROUP", "GROUP", group, consumer, "COUNT", count, Self.block(timeout), "STREAMS", key, ">")
        )
    }

    /// - Returns: how many were pending.
    @discardableResult
    public func streamAcknowledge(_ key: String, group: String, ids: [String]) async throws -> Int {
        ids.isEmpty ? 0 : Int(try await send("XACK", key, group, ids).integer())
    }

    /// Takes over entries that have been pending for `idle`, as those of a consumer that died.
    ///
    /// - Returns: the entries, and the cursor for the next call, which is `0-0` at the end.
    public func streamClaim(
        _ key: String, group: String, consumer: String, idle: Duration, from cursor: String = "0-0", count: Int = 100
    ) async throws -> (entries: [RedisStreamEntry], cursor: String) {
        let reply = try await send("XAUTOCLAIM", key, group, consumer, idle.redisMilliseconds, cursor, "COUNT", count)
        return (try RedisStreamEntry.all(in: reply[1]), try reply[0].text())
    }

    private static func block(_ timeout: Duration) -> [String] {
        timeout > .zero ? ["BLOCK", String(timeout.redisMilliseconds)] : []
    }

    private static func entries(_ reply: RedisValue) throws -> [RedisStreamEntry] {
        try reply.optional?.pairs().flatMap { try RedisStreamEntry.all(in: $0.value) } ?? []
    }
}
