import ApusConsistency
import ApusPrimitives
import ApusRPC
import ApusResilience

/// Serves one of this site's tables (settings or service instances) to the other sites, and fetches copies of theirs.
final class FeedExchange: Sendable {
    struct Fetched: Sendable {
        let table: [Bytes: Bytes]
        let cursor: ChangeFeed.Cursor
        let asked: MonotonicTime
    }

    private struct State {
        /// This site's settings or service instances, as a list of changes for other sites to fetch. It is nil until
        /// they are first loaded, so that other sites do not mistake "not loaded yet" for "empty".
        var feed: ChangeFeed?
        /// Set while the store cannot be read, so that an outdated feed is not served as current.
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

    var peers: [ReplicationProgress.Peer] {
        let (applied, now) = (state.withLock { $0.applied }, network.time.now())
        return network.otherSites.map {
            .init(name: $0, age: applied[$0].map { network.activity.lag(ofCopyAged: now - $0) })
        }
    }

    /// Runs `body`, which reads the store. If it throws, other sites get a 503 for the feed until a read succeeds.
    func reading<Value>(_ body: () async throws -> Value) async throws -> Value {
        var isStale = true
        defer { state.withLock { $0.isStale = isStale } }
        let value = try await body()
        isStale = false
        return value
    }

    /// Makes `table` the content that other sites fetch. Must not be called concurrently.
    func publish(_ table: [Bytes: Bytes]) {
        var feed = state.withLock { $0.feed } ?? ChangeFeed()
        feed.publish(table)
        state.withLock { $0.feed = feed }
        network.activity.record()
    }

    /// Fetches all of a site's new changes, page by page. Must not be called concurrently for one site.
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

    /// Records that the local store has all the changes that `site` had published by the time `asked`.
    func noteApplied(_ site: String, asked: MonotonicTime) { state.withLock { $0.applied[site] = asked } }
}
