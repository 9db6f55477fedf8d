import ApusHTTP
import NIOCore
import NIOHTTP1

/// One request for a URL: what the cache has for it, and what the cache learns when it is forwarded.
final class CacheLookup: ExchangeObserver {
    /// Fresh or not.
    let stored: StoredResponse?

    private let cache: ResponseCache
    private let url: String
    private let scope: String
    private let version: Int
    /// With the client's own conditions.
    private let head: RequestHead
    private let hasCredentials: Bool
    private let asked: Int64
    private var arriving: StoredResponse?

    init(_ request: Request, in cache: ResponseCache, scope: String) {
        let hasCredentials =
            request.user != nil || request.peer.certificate != nil || request.header("client-cert") != nil
            || (request.received ?? request.head).joinedValues(of: "authorization") != nil
        self.cache = cache
        self.scope = scope
        self.hasCredentials = hasCredentials
        url = request.cacheHost + request.target
        head = request.head
        asked = cache.now()
        let found = cache.look(up: url)
        version = found.version
        stored = found.variants.first { variant in
            variant.scope == scope && (variant.isPublic || !hasCredentials)
                && variant.selectors.allSatisfy { request.header($0.key) == $0.value }
        }
    }

    /// - Parameter note: for `Cache-Status` (RFC 9211).
    func answer(_ stored: StoredResponse, note: String) -> OwnResponse {
        let now = cache.now()
        let isKnown = stored.isKnown(
            noneMatch: head.joinedValues(of: "if-none-match"),
            modifiedSince: head.joinedValues(of: "if-modified-since"), now: now)
        let status = isKnown ? 304 : stored.status
        var answer = OwnResponse(
            status: status, reason: HTTPResponseStatus(statusCode: status).reasonPhrase,
            headers: stored.fields(isKnown: isKnown, now: now) + [Self.status(note)], body: isKnown ? [] : stored.body)
        answer.isStorable = true
        return answer
    }

    func responseBegan(_ response: inout Response) {
        guard !response.isOwn else { return }
        if response.status == 304, let stored, !stored.conditions.isEmpty {
            let fresh = stored.refreshed(by: response.fields, asked: asked, now: cache.now())
            if mayKeep(fresh) { keep(fresh) } else { cache.invalidate(url) }
            response.replacement = answer(fresh, note: "fwd=stale; fwd-status=304")
            return
        }
        let fresh = StoredResponse(status: response.status, fields: response.fields, asked: asked, now: cache.now())
        // A body that ends with its connection cannot be told from one that broke off.
        if mayKeep(fresh), response.length ?? 0 <= cache.maxEntryBytes, response.head.body != .untilClose {
            arriving = fresh
        } else if stored != nil, response.status < 500 {
            cache.invalidate(url)
        }
        response.edit(HeadEdits(add: [Self.status(stored == nil ? "fwd=miss" : "fwd=stale")]))
    }

    func responseContinued(_ piece: inout ByteBuffer) {
        guard let count = arriving?.body.count else { return }
        guard count + piece.readableBytes <= cache.maxEntryBytes, cache.reserve(piece.readableBytes) else {
            return letGo()
        }
        arriving?.body.append(contentsOf: piece.readableBytesView)
    }

    func responseEnding() -> ByteBuffer? {
        if let arriving { keep(arriving) }
        return nil
    }

    func finished(status: Int, isComplete: Bool) { letGo() }

    private func letGo() {
        if let response = arriving.take() { cache.release(response.body.count) }
    }

    private func mayKeep(_ response: StoredResponse) -> Bool {
        response.isStorable && (response.isPublic || !hasCredentials)
    }

    private func keep(_ response: StoredResponse) {
        var response = response
        response.scope = scope
        for name in response.varies { response.selectors.updateValue(head.joinedValues(of: name), forKey: name) }
        cache.store(response, as: url, version: version)
    }

    private static func status(_ note: String) -> (name: String, value: String) { ("cache-status", "apus; \(note)") }
}
