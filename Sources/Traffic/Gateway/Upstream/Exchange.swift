import ApusHTTP
import ApusObservability
import ApusPlacement
import ApusTraffic
import NIOCore

/// Forwards one request to a service, including all retries. It does the I/O, and `ExchangeState` makes the decisions.
final class Exchange {
    /// The request, which in turn references this exchange. The request breaks this cycle when the request ends.
    let request: Request
    let forwarding: Forwarding
    let pool: UpstreamPool
    private(set) var usesHTTP2: Bool
    /// The trace span that the gateway creates for all attempts; nil if it only passes the client's trace on.
    let newTrace: NewTrace?
    /// True if the exchange uses the route's timeout; false if it uses a shorter timeout that the client asked for. The
    /// service instance is not blamed for missing the client's shorter timeout.
    let deadlineIsOurs: Bool
    var state: ExchangeState
    var upstream: (any UpstreamLink)?
    /// The service instance that the latest attempt went to.
    var selection: EndpointSet.Selection?
    var holdsLease = false
    var tried: [EndpointTable.ID] = []
    /// Whether this exchange holds one of the pool's retry slots, which limit how many requests can retry concurrently.
    var isRetrying = false
    var replay: ByteBuffer?
    /// The deadline for the response head, and after that for the next bytes of the response body.
    var deadline = NIODeadline.distantFuture
    /// During an attempt, the time at which `perTryTimeout` expires. Between attempts, the end of the backoff.
    var attemptDue = NIODeadline.distantFuture
    /// The deadline for the next bytes of the request body; `.distantFuture` while none are expected.
    var bodyDue = NIODeadline.distantFuture
    /// The timeout from which `deadline` is recomputed whenever the exchange makes progress.
    var timeout: TimeAmount

    init(_ request: Request, by forwarding: Forwarding, to pool: UpstreamPool) {
        self.request = request
        self.forwarding = forwarding
        self.pool = pool
        usesHTTP2 = pool.usesHTTP2(for: request)
        newTrace = request.makeSpan()
        let limit = forwarding.timeout ?? forwarding.limits.streamIdle
        let asked = request.head.timeoutMilliseconds.map { Int64($0) } ?? .max
        deadlineIsOurs = asked >= limit.nanoseconds / 1_000_000
        timeout = deadlineIsOurs ? limit : .milliseconds(asked)
        let isIdempotent = request.head.isRepeatable(honouringKey: forwarding.retries.honoursIdempotencyKey)
        state = ExchangeState(
            isRepeatable: isIdempotent || forwarding.retries.repeatsAnyMethod,
            maxAttempts: forwarding.retries.maxAttempts)
        state.isIdempotent = isIdempotent
        state.retriesConnects = forwarding.retries.onConnectFailure
        state.retriesResets = forwarding.retries.onReset
        state.resendsForFree = forwarding.retries.resendsAfterIdleClose
        state.mayBeRefused = usesHTTP2
    }

    var worker: Worker { request.worker }
    var endpoint: Endpoint? { selection?.endpoint }
    var due: NIODeadline { min(deadline, min(bodyDue, attemptDue)) }
    var needsNewConnection: Bool { state.mustConnectAnew || request.head.method == .connect }

    func start() {
        let now = forwarding.filters.isEmpty ? request.started : .now()
        deadline = now + timeout
        if !state.requestComplete, !request.isStream { bodyDue = now + forwarding.limits.body }
        request.downstream?.dueChanged(due)
        pool.requests += 1
        guard pool.requests <= pool.plan.limits.maxRequests ?? .max else { return overflowed() }
        startAttempt(isRetry: false, at: now)
    }

    func chooseProtocol(for endpoint: Endpoint) {
        usesHTTP2 = pool.usesHTTP2(for: request, isMultiplexed: endpoint.isMultiplexed && request.peer.role != nil)
        state.mayBeRefused = usesHTTP2
    }

    // MARK: The request

    /// Whether to stop reading the request body from the client, because the instance is not keeping up. Until the
    /// instance is connected, the body is buffered, and reading stops when that buffer is full.
    var holdsRequest: Bool {
        if let upstream { return !upstream.isWritable }
        return state.phase == .connecting && replay?.readableBytes ?? 0 >= worker.settings.maxReplayBytes
    }

    func attach(_ link: any UpstreamLink, kept: Bool, at now: NIODeadline) {
        upstream = link
        state.connected(kept: kept)
        if let limit = forwarding.retries.perTryTimeout {
            attemptDue = now + TimeAmount(limit)
            request.downstream?.dueChanged(due)
        }
        let body = replay
        link.begin(self, request, facts(at: now))
        guard upstream === link else { return }
        if let body { link.send(body) }
        if state.requestComplete, request.head.body != .none { link.sendEnd(request.trailers) }
        forgetUselessReplay()
    }

    private func facts(at now: NIODeadline) -> ForwardedFacts {
        // Tell the service how much time is left, except for gRPC, which has its own `grpc-timeout` header. A deadline
        // exists if the client shortened the gateway's timeout (`!deadlineIsOurs`), or if the route has a timeout and
        // no long upload is in progress.
        let hasDeadline = !request.isGRPC && (!deadlineIsOurs || forwarding.timeout != nil && !isLongUpload)
        return ForwardedFacts(
            clientAddress: request.peer.address, via: worker.settings.via, trustsForwarded: request.trustsForwarded,
            instanceAuthority: request.head.host == nil ? endpoint?.authority ?? "" : "",
            timeLeft: hasDeadline ? max(1, (min(deadline, attemptDue) - now).nanoseconds / 1_000_000) : nil,
            // With telemetry off, do not add a `traceparent` header. The header would say "not sampled", and services
            // obey that flag, so they could no longer choose to sample the trace.
            traceparent: TelemetryRecorder.isOn ? newTrace : nil, isTLS: request.isSecure, isHTTP2: request.isHTTP2,
            certificate: request.peer.certificate,
            identity: request.peer.mutual == nil
                ? nil : request.peer.clientCertificateField(by: worker.settings.mutualTLS),
            isLocal: request.peer.role != nil && request.peer.mutual == nil,
            rules: request.exposure?.header(for: request),
            forwardedFor: request.forwarded != nil || request.editsForwardedFor ? request.forwardedFor : nil)
    }

    func bodyContinued(_ chunk: ByteBuffer) {
        guard state.phase != .finished else { return }
        if state.phase == .responding || request.isStream { deadline = .now() + timeout } else { uploadProgressed() }
        if state.keepsReplay { replay.setOrWriteImmutableBuffer(chunk) }
        upstream?.send(chunk)
        forgetUselessReplay()
    }

    func bodyEnded() {
        state.requestCompleted()
        uploadProgressed()
        bodyDue = .distantFuture
        // In a tunnel (CONNECT or an upgrade), the end of the body means that the client has half-closed or
        // disconnected. Switch to the shorter `stall` timeout, to avoid a long wait for a client that is gone. Raw TCP
        // routes are exempt.
        if request.isTunnel, !request.peer.isTCP { expectProgress(within: forwarding.limits.stall, at: .now()) }
        upstream?.sendEnd(request.trailers)
    }

    private func forgetUselessReplay() {
        guard upstream != nil, !state.keepsReplay || replay?.readableBytes ?? 0 > worker.settings.maxReplayBytes else {
            return
        }
        state.replayLost()
        replay = nil
    }

    func flushToUpstream() {
        upstream?.flush()
    }

    func upstreamTakesMore() {
        uploadProgressed()
        request.downstream?.requestTakesMore()
    }

    /// Resumes sending the request after it has waited for a connection or an HTTP/2 stream.
    func proceed() {
        flushToUpstream()
        upstreamTakesMore()
    }

    // MARK: The response

    var clientTakesMore: Bool { request.downstream?.isWritable ?? true }

    func responseBegan(_ head: ResponseHead) {
        let now = NIODeadline.now()
        let verdict = evaluate(head, at: now)
        guard verdict == .ignore else { return act(on: verdict) }
        replay = nil
        (bodyDue, attemptDue) = (.distantFuture, .distantFuture)
        let isStream = head.status == 101 || request.isStream
        // The response has begun, so from now on only inactivity times out. A raw TCP connection keeps its current
        // timeout. A stream (WebSocket, tunnel or gRPC) gets `streamIdle`, and any other response gets `stall`.
        let limit = request.peer.isTCP ? timeout : isStream ? forwarding.limits.streamIdle : forwarding.limits.stall
        expectProgress(within: limit, at: now)
        if !request.responseBegan(head, isOwn: false), head.body != .none { responseEnded(nil, keep: nil) }
    }

    private func expectProgress(within limit: TimeAmount, at now: NIODeadline) {
        timeout = limit
        deadline = now + limit
        request.downstream?.dueChanged(due)
    }

    func clientTakesMoreAgain() {
        if state.phase == .responding { deadline = .now() + timeout }
        upstream?.resumeReading()
    }

    func responseContinued(_ chunk: ByteBuffer) {
        if state.phase == .responding { request.responseContinued(chunk) }
    }

    /// Restarts the idle timeout and flushes the response to the client. Called after each read from the instance.
    func flushToClient() {
        guard state.phase == .responding else { return }
        deadline = .now() + timeout
        request.downstream?.flush()
    }

    /// - Parameter connection: the HTTP/1.1 connection to return to the pool; nil if there is none to reuse.
    func responseEnded(_ trailers: Trailers?, keep connection: UpstreamHandler?) {
        guard state.phase == .responding else { return }
        state.finish()
        end(keep: state.requestComplete ? connection : nil)
        request.responseEnded(trailers)
    }

    /// Cancels the upstream request, because the client has disconnected or its request was rejected midway.
    func abandon() {
        guard state.phase != .finished else { return }
        state.finish()
        end(keep: nil)
    }

    func end(keep connection: UpstreamHandler?) {
        let now = NIODeadline.now()
        leave(at: now)
        replay = nil
        pool.requests -= 1
        if isRetrying { pool.retries -= 1 }
        guard let link = upstream.take() else { return pool.forget(self) }
        if let connection { pool.keep(connection, at: now) } else { link.close() }
    }
}
