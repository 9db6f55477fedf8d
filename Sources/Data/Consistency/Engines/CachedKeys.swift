public import ApusCache
public import ApusPrimitives
public import ApusResilience

/// A cache in front of another store: a read takes the cached copy if that gives its level, and asks the origin if not.
///
/// Writes, and linearizable and serializable reads, always go to the origin. A cache that is unavailable or has lost
/// its entries only costs time.
public struct CachedKeys: ConsistentStore {
    private struct Entry {
        static let version: UInt8 = 1

        var value: Bytes?
        var token: SessionToken
        /// Identifies the instance whose clock `freshAt` refers to. Other instances cannot compute the entry's age.
        var loader: UInt64
        /// When the value was known to be the newest.
        var freshAt: MonotonicTime?
    }

    public let offer: ConsistencyOffer
    private let origin: any ConsistentStore
    private let cache: any CacheStore
    private let prefix: String
    private let ttl: Duration
    private let time: TimeSource
    private let identity = UInt64.random(in: 0 ... .max)

    /// - Parameters:
    ///   - prefix: put before each key in the cache.
    ///   - ttl: how long a copy is kept, and so how long an eventual read may miss a write that could not remove it.
    public init(
        _ origin: any ConsistentStore, cache: any CacheStore, prefix: String, ttl: Duration = .seconds(60),
        time: TimeSource = .continuous
    ) {
        (self.origin, self.cache, self.prefix, self.ttl, self.time) = (origin, cache, prefix, ttl, time)
        offer = origin.offer
    }

    public func load(_ key: String, at consistency: Consistency) async throws -> Answer<Bytes?> {
        let start = time.now()
        // Entries are cached at different times, so together they are not a prefix of one order of writes.
        if consistency != .linearizable, consistency != .serializable, let bytes = try? await cache.get(prefix + key),
            let entry = try? Self.decode(bytes)
        {
            let staleness = entry.loader == identity ? entry.freshAt.map { max(.zero, start - $0) } : nil
            if consistency.admits(staleness),
                consistency.level != .readYourWrites || entry.token.vouches(for: consistency.session)
            {
                return Answer(entry.value, Receipt(consistency.level, staleness: staleness, token: entry.token))
            }
        }
        let answer = try await origin.load(key, at: consistency)
        let entry = Entry(
            value: answer.value, token: answer.receipt.token, loader: identity,
            freshAt: answer.receipt.staleness.map { start - $0 })
        _ = try? await cache.set(prefix + key, to: Self.encode(entry), ttl: ttl, onlyIfPresent: false)
        return answer
    }

    public func store(_ value: Bytes?, for key: String, at consistency: Consistency) async throws -> Receipt {
        let receipt = try await origin.store(value, for: key, at: consistency)
        _ = try? await cache.delete(prefix + key, ifEqualTo: nil)
        return receipt
    }

    private static func encode(_ entry: Entry) -> Bytes {
        var writer = ByteWriter()
        writer.write(Entry.version)
        writer.write(entry.loader)
        writer.write(entry.freshAt?.nanoseconds ?? .min)
        writer.write(entry.token.description)
        if let value = entry.value { writer.write(value) }
        return Bytes(writer.bytes)
    }

    private static func decode(_ bytes: Bytes) throws -> Entry? {
        var reader = ByteReader(bytes.array)
        guard try reader.read(UInt8.self) == Entry.version else { return nil }
        let (loader, freshAt) = (try reader.read(UInt64.self), try reader.read(Int64.self))
        guard let token = SessionToken(try reader.readString()) else { return nil }
        return Entry(
            value: reader.remaining > 0 ? try reader.readBytes() : nil, token: token, loader: loader,
            freshAt: freshAt == .min ? nil : MonotonicTime(nanoseconds: freshAt))
    }
}

extension SessionToken {
    /// Returns whether this token covers `session`. An empty one never does, as its engine cannot track reads.
    fileprivate func vouches(for session: SessionToken) -> Bool { !positions.isEmpty && covers(session) }
}
