import ApusConsistency
import ApusPrimitives
import ApusRPC
import ApusResilience

/// One table of a door that the other sites read, and its copies of theirs.
final class FeedExchange: Sendable {
    /// Another site's whole table.
    struct Fetched: Sendable {
        let table: [Bytes: Bytes]
        let cursor: ChangeFeed.Cursor
        let asked: MonotonicTime
    }

    private struct State {
        /// Nil until the store has been read: an empty table would be taken for the truth.
        var feed: ChangeFeed?
        /// Set while the store cannot be read: the feed would pass for up to date.
        var isStale = false
        var copies: [String: ChangeFeed.Copy] = [:]
        var applied: [String: MonotonicTime] = [:]
    }

    private let method: RPCMethod<[UInt8], [UInt8]>
    private let network: SiteNetwork
    private let state = Locked(State())

    init(_ method: RPCMethod<[UInt8], [UInt8]>, network: SiteNetwork) {
        (self.method, self.network) = (method, network)
    }

    var exposed: SiteMethod {
        SiteMethod(method) { [self] request in
            var reader = ByteReader(request)
            guard let feed = state.withLock({ $0.isStale ? nil : $0.feed }) else {
                throw Problem.unavailable("The site has no current data from its coordination store.")
            }
            return feed.page(after: try ChangeFeed.Cursor(from: &reader), network.settings).encoded
        }
    }

    /// The lag behind each other site.
    var peers: [ReplicationProgress.Peer] {
        let (applied, now) = (state.withLock { $0.applied }, network.time.now())
        return network.otherSites.map {
            .init(name: $0, age: applied[$0].map { network.activity.lag(ofCopyAged: now - $0) })
        }
    }

    /// Runs what reads the store for the feed. From its failure to its next success, the feed is not served.
    func reading<Value>(_ body: () async throws -> Value) async throws -> Value {
        var isStale = true
        defer { state.withLock { $0.isStale = isStale } }
        let value = try await body()
        isStale = false
        return value
    }

    /// One caller at a time.
    func publish(_ table: [Bytes: Bytes]) {
        var feed = state.withLock { $0.feed } ?? ChangeFeed()
        feed.publish(table)
        state.withLock { $0.feed = feed }
        network.activity.record()
    }

    /// Reads a site's changes to their end, one page at a time. One caller at a time for each site.
    func fetch(from site: String) async throws -> Fetched {
        var copy = state.withLock { $0.copies[site] } ?? ChangeFeed.Copy()
        defer { state.withLock { $0.copies[site] = copy } }
        while true {
            let asked = network.time.now()
            let page = try ChangeFeed.Page(decoding: await network.call(method, copy.cursor.encoded, at: site))
            copy.take(page)
            if !page.changes.isEmpty { network.activity.wake() }
            if page.isLast { return Fetched(table: copy.table, cursor: copy.cursor, asked: asked) }
        }
    }

    /// The store has all that the site had at `asked`.
    func noteApplied(_ site: String, asked: MonotonicTime) { state.withLock { $0.applied[site] = asked } }
}
