import ApusHTTP
import NIOCore

/// Stands in for the client of a request that has none, such as a mirrored copy or a background cache refresh.
final class DetachedRequest: Downstream, AlarmTarget {
    /// The maximum number of detached requests per event loop. Further ones fail with 503.
    static let maxCount = 4096

    fileprivate var request: Request?
    private var alarm = Alarm()

    var isWritable: Bool { true }

    func sendContinue() {}
    func sendHead(_ head: ResponseHead, of request: Request, isOwn: Bool) {}
    func send(_ chunk: ByteBuffer) {}
    func flush() {}
    func requestTakesMore() {}
    func sendEnd(_ trailers: Trailers?) { end() }
    func truncate(_ code: HTTP2ErrorCode) { end() }

    func dueChanged(_ due: NIODeadline) {
        if let request { alarm.set(due, on: request.loop, for: self) }
    }

    func alarmRang(at now: NIODeadline) {
        alarm = Alarm()
        guard let request else { return }
        if request.due <= now { request.timerFired(at: now) }
        dueChanged(request.due)
    }

    func end() {
        alarm.cancel()
        guard let request = request.take() else { return }
        request.clientLeft()
        request.worker.detached[ObjectIdentifier(self)] = nil
    }
}

extension Worker {
    /// Sends a copy of a request, whose complete body is `body`. Only `observer` sees the response.
    func send(
        copyOf original: Request, heads: (current: RequestHead, received: RequestHead?), edits: HeadEdits,
        body: ByteBuffer, by forwarding: Forwarding,
        observer: any ExchangeObserver
    ) {
        guard let copy = copy(of: original, heads: heads) else {
            return observer.finished(status: 503, isComplete: false)
        }
        copy.edit(edits)
        copy.send(body, by: forwarding, observer: observer)
    }

    /// Copies `original` for use in the background, without a client connection. The caller must `send` the copy, or it
    /// leaks. Returns nil if the worker already has `DetachedRequest.maxCount` background requests.
    func copy(of original: Request, heads: (current: RequestHead, received: RequestHead?)) -> Request? {
        guard let copy = detachedRequest(from: original.peer, isHTTP2: original.isHTTP2) else { return nil }
        (copy.head, copy.received, copy.routingKey) = (heads.current, heads.received, original.routingKey)
        copy.isFromTrustedProxy = original.isFromTrustedProxy
        copy.forwarded = original.forwarded
        (copy.exposure, copy.scopes) = (original.exposure, original.scopes)
        copy.head.wantsUpgrade = false
        return copy
    }

    /// Returns an empty request that belongs to no client connection. The caller must `send` it, or it leaks. Returns
    /// nil if the worker already has `DetachedRequest.maxCount` such requests.
    func detachedRequest(from peer: Peer, isHTTP2: Bool) -> Request? {
        guard let client = makeDetached() else { return nil }
        client.request = Request(from: peer, to: client, isHTTP2: isHTTP2, worker: self, at: .now())
        return client.request
    }

    fileprivate func makeDetached() -> DetachedRequest? {
        guard detached.count < DetachedRequest.maxCount, router != nil else { return nil }
        let client = DetachedRequest()
        detached[ObjectIdentifier(client)] = client
        return client
    }
}

extension Request {
    /// Sends a request that the gateway makes by itself, such as a mirrored copy. Only `observer` sees the response.
    func send(_ body: ByteBuffer, by forwarding: Forwarding, observer: any ExchangeObserver) {
        observe(observer)
        start(by: forwarding)
        bodyContinued(body)
        bodyEnded()
        exchange?.flushToUpstream()
    }

    /// Keeps the request running after its client disconnects, if an observer such as the cache still needs the
    /// response. A `DetachedRequest` then stands in for the client. Returns whether the request continues.
    func continuesDetached() -> Bool {
        guard exchange != nil, !(downstream is DetachedRequest), observers.contains(where: \.outlivesClient),
            let client = worker.makeDetached()
        else { return false }
        client.request = self
        downstream = client
        client.dueChanged(due)
        clientTakesMoreAgain()
        return true
    }
}
