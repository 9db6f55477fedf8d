import ApusHTTP
import ApusJSON
import ApusPrimitives
import NIOCore

/// One request from its head to the end of its response, whatever protocol it came by: routed, shown to the filters,
/// then answered or handed to an `Exchange`. Stays on its event loop.
final class Request {
    let worker: Worker
    let peer: Peer
    let started: NIODeadline
    let isHTTP2: Bool
    /// With all edits so far.
    var head = RequestHead()
    /// The head as it came, once `head` is edited.
    var received: RequestHead?
    /// Fields that filters have set or removed; trailers must not bring them back.
    var editedNames: [String] = []
    /// Whether the peer may send `X-Forwarded-*` and the other headers of a proxy.
    var isFromTrustedProxy = true
    /// The client as a trusted proxy describes it; nil if the peer is the client.
    var forwarded: ForwardedClient?
    /// Created when a header value first asks for it.
    var id: String?
    /// The access rules of other readings of the request. They run before the route's own filters.
    var otherGuards: [any RequestFilter] = []
    /// Nil in a sidecar.
    var exposure: RouteExposure?
    /// The scopes of the credentials that the route has checked.
    var scopes: [String] = []
    var editFault: RequestFault?
    /// Who the client has proven to be, for the access log.
    var user: String?
    /// Whether an external authorization service was asked about it.
    var isAuthorizedExternally: Bool = false
    /// What consistent hashing chooses an instance by.
    var routingKey: Bytes?
    /// What a filter may take besides `stallTimeout`.
    var injectedDelay = TimeAmount.zero
    /// Which pages of other origins may read the response; nil when the gateway has nothing to say about it.
    private(set) var cors: CORSPolicy?
    private(set) var forwarding: Forwarding?
    private(set) var isGRPC = false
    private(set) var bodyBytes = 0

    /// Nil once the request is over.
    var downstream: (any Downstream)?
    var exchange: Exchange?
    var observers: [any ExchangeObserver] = []
    /// The last observers, which do not see the response since one of them has replaced what they saw.
    var passedObservers = 0
    var replacement: OwnResponse?
    /// 0 until the response has begun.
    var status = 0
    /// Noted only in a sidecar.
    var grpcStatus: Int?
    var hasResponseBody = false
    var responseBytes = 0
    /// Whether what follows on the client's connection cannot be trusted to be a request.
    var endsConnection = false

    var nextFilter = 0
    /// What arrives while a filter takes its time.
    private(set) var heldBody: ByteBuffer?
    /// If it is more than 0, a filter waits for the end of the body, or for more than so many bytes.
    var awaitedBodyBytes: Int = 0
    private var trailerSection: ByteBuffer?
    private(set) var isComplete = false

    init(from peer: Peer, to downstream: any Downstream, isHTTP2: Bool, worker: Worker, at now: NIODeadline) {
        self.peer = peer
        self.downstream = downstream
        self.isHTTP2 = isHTTP2
        self.worker = worker
        started = now
        head.fields.reserveCapacity(16)
    }

    var trailers: Trailers? { trailerSection.flatMap { Trailers($0, without: editedNames) } }

    /// Whether the client's body should wait.
    var holdsBody: Bool { exchange?.holdsRequest ?? (heldBody != nil && awaitedBodyBytes == 0) }

    var maxBodyBytes: Int { forwarding?.limits.maxBodyBytes ?? worker.settings.maxBodyBytes }
    var stallTimeout: TimeAmount { forwarding?.limits.stall ?? worker.timeouts.stall }

    /// When `timerFired` is to be called.
    var due: NIODeadline { exchange?.due ?? started + injectedDelay + worker.timeouts.stall }

    /// Whether the response has switched to plain bytes in both directions.
    var isTunnel: Bool { status == 101 || head.method == .connect && status == 200 && exchange != nil }

    /// Whether the body is a conversation, to which no limits on size and total time apply.
    var isStream: Bool {
        status == 101 || head.method == .connect || isGRPC && forwarding?.pool?.usesHTTP2(for: self) == true
    }

    /// Call when `head` is parsed.
    /// - Parameter forwarding: instead of what the router says.
    func start(by forwarding: Forwarding? = nil) {
        isComplete = head.body == .none
        isGRPC = isHTTP2 && head.isGRPC
        do throws(RequestFault) {
            if let forwarding { return try begin(forwarding) }
            let decision = try worker.router?.route(self)
            if let rejection = crossSiteRejection(decision) { return respond(rejection) }
            switch decision {
            case .forward(let forwarding): try begin(forwarding)
            case .answer(let response, let policy):
                cors = policy
                respond(response)
            case .later(let work):
                cors = worker.settings.cors
                follow(decide(work, then: Verdict.answer))
            case nil: truncate(.refusedStream)
            }
        } catch {
            refuse(error)
        }
    }

    private func begin(_ forwarding: Forwarding) throws(RequestFault) {
        guard head.method != .connect || forwarding.allowsConnect else { throw .methodRefused }
        self.forwarding = forwarding
        if let policy = forwarding.cors { cors = policy }
        if case .bytes(let count) = head.body, count > maxBodyBytes, !isStream { throw .bodyTooLarge }
        follow(.pass)
    }

    /// Goes on after `Verdict.later`; ignored when the request is over.
    func resume(_ verdict: Verdict) {
        follow(verdict)
        exchange?.flushToUpstream()
        downstream?.requestTakesMore()
    }

    private func follow(_ verdict: Verdict) {
        guard let downstream, exchange == nil else { return }
        if let editFault { return refuse(editFault) }
        switch verdict {
        case .answer(let response):
            // Credentials for the route itself would not help, so there is no challenge.
            respond(response.status == 401 && nextFilter == 0 ? .forbiddenReading : response)
        case .later: downstream.dueChanged(due)
        case .pass:
            guard let forwarding else { return }
            if !otherGuards.isEmpty { return follow(otherGuards.removeFirst().inspect(self)) }
            guard nextFilter < forwarding.filters.count else { return forward(by: forwarding) }
            nextFilter += 1
            follow(forwarding.filters[nextFilter - 1].inspect(self))
        }
    }

    private func forward(by forwarding: Forwarding) {
        guard var pool = forwarding.pool else { return respond(.noDestination) }
        if let partitions = pool.partitions, partitions.isPartitioned(at: started) {
            guard let chosen = self.pool(among: partitions, by: forwarding) else { return }
            pool = chosen
        }
        let exchange = Exchange(self, by: forwarding, to: pool)
        self.exchange = exchange
        if let held = heldBody.take() { pass(held, to: exchange) }
        if isComplete { passEnd(to: exchange) }
        exchange.start()
        if head.expectsContinue, bodyBytes == 0, status == 0 { downstream?.sendContinue() }
    }

    // MARK: From the client

    func bodyContinued(_ piece: ByteBuffer) {
        guard downstream != nil, piece.readableBytes > 0 else { return }
        bodyBytes += piece.readableBytes
        guard bodyBytes <= maxBodyBytes || isStream else { return refuse(.bodyTooLarge) }
        if let exchange { return pass(piece, to: exchange) }
        heldBody.setOrWriteImmutableBuffer(piece)
        resumeIfBodyArrived()
    }

    /// - Parameter section: the lines of the trailers, and a blank one.
    func bodyEnded(trailers section: ByteBuffer? = nil) {
        guard !isComplete || isTunnel else { return }
        isComplete = true
        trailerSection = section
        if let exchange { passEnd(to: exchange) } else { resumeIfBodyArrived() }
    }

    private func pass(_ piece: ByteBuffer, to exchange: Exchange) {
        if status != 101 { for observer in observers { observer.requestContinued(piece) } }
        exchange.bodyContinued(piece)
    }

    private func passEnd(to exchange: Exchange) {
        if status != 101 { for observer in observers { observer.requestEnded() } }
        exchange.bodyEnded()
    }

    func clientTakesMoreAgain() {
        exchange?.clientTakesMoreAgain()
    }

    func timerFired(at now: NIODeadline) {
        if let exchange { exchange.timerFired(at: now) } else { respond(.undecided) }
    }

    /// What an instance does for the client is called off.
    func clientLeft() {
        guard downstream != nil, !continuesDetached() else { return }
        exchange?.abandon()
        let wasTunnel = isTunnel
        // What nginx logs for a client that did not wait.
        if !wasTunnel { status = 499 }
        finish(isComplete: wasTunnel)
    }

    /// Refuses the request, whatever has become of it.
    func refuse(_ fault: RequestFault) {
        exchange?.abandon()
        guard status == 0 else { return truncate(.cancel) }
        if forwarding == nil {
            cors = worker.settings.cors
            worker.metrics.refused(status: fault.status, method: head.method)
        }
        endsConnection = true
        respond(
            fault == .bodyTooLarge ? OwnResponse(.payloadTooLarge(limit: maxBodyBytes)) : worker.response(to: fault))
    }
}
