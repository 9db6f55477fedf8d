import ApusHTTP
import NIOCore
import NIOSSL

/// An HTTP/1.1 connection to an instance. It carries one exchange at a time, and is pooled between them.
final class UpstreamHandler: ChannelDuplexHandler, UpstreamLink, BatchWriter, BatchReader {
    typealias InboundIn = ByteBuffer
    typealias OutboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private enum Phase {
        /// No request is in progress, so the instance is not expected to send anything.
        case idle
        case head
        case body
        case closed
    }

    static let maxInterim = 16

    let endpoint: Endpoint
    var idleSince = NIODeadline.uptimeNanoseconds(0)
    private(set) var requests = 0
    private(set) var isWritable = true
    private var exchange: Exchange?
    private let pool: UpstreamPool
    private let worker: Worker
    private var phase = Phase.idle
    private var context: ChannelHandlerContext?
    private var output: Output?
    /// Writes to the socket directly, bypassing the pipeline; nil for TLS and for in-process connections.
    private var plaintextWriter: DirectSocket?
    private var inbound = ByteBuffer()
    private var scanner = HeadScanner()
    private var repair: ResponseRepair = ResponseRepair()
    private var head = ResponseHead()
    private var body = BodyDecoder.none
    private var isHeadRequest = false
    private var requestIsChunked = false
    private var offersUpgrade = false
    private var isTunnel = false
    /// Whether the upstream server has closed its sending side of a proxied TCP connection. The client may still send.
    private var inputIsShut: Bool = false
    private var interims = 0
    private var failed = false
    private var readHeld = false
    private var hasBatch = false

    init(endpoint: Endpoint, pool: UpstreamPool) {
        self.endpoint = endpoint
        self.pool = pool
        worker = pool.worker
    }

    // MARK: For the exchange

    func begin(_ exchange: Exchange, _ request: Request, _ facts: ForwardedFacts) {
        self.exchange = exchange
        isHeadRequest = request.head.method == .head
        requestIsChunked = request.head.body == .chunked
        offersUpgrade = request.head.wantsUpgrade
        phase = .head
        interims = 0
        requests += 1
        guard request.head.method == .connect else {
            output?.appendHead { request.head.write(to: &$0, facts) }
            return
        }
        // For CONNECT, this connection is the tunnel. Do not forward the request head, and simulate a 200 response.
        isTunnel = true
        if request.peer.isTCP { try? context?.channel.syncOptions?.setOption(.allowRemoteHalfClosure, value: true) }
        inbound = ByteBuffer(staticString: "HTTP/1.1 200 OK\r\n\r\n")
        process()
        exchange.flushToClient()
    }

    func send(_ chunk: ByteBuffer) {
        guard let context, let output, phase != .closed else { return }
        output.append(chunk, chunked: requestIsChunked, to: context)
        if !isWritable { worker.noteBuffered(context.channel, plus: output.pendingBytes) }
    }

    func sendEnd(_ trailers: Trailers?) {
        if requestIsChunked { output?.appendLastChunk(trailers) }
        guard isTunnel else { return }
        flushNow()
        context?.closeAfterWrites(mode: .output)
    }

    func flush() {
        guard plaintextWriter == nil else { return writeBatch() }
        guard !hasBatch else { return }
        hasBatch = true
        worker.batch.add(self)
    }

    func writeBatch() {
        hasBatch = false
        if phase != .closed { flushNow() }
    }

    private func flushNow() {
        if let context { output?.flush(to: context, or: plaintextWriter) }
    }

    func resumeReading() {
        guard readHeld, let context else { return }
        readHeld = false
        context.read()
    }

    /// Closes the connection, which cancels the request at the instance.
    func close() {
        exchange = nil
        guard phase != .closed else { return }
        phase = .closed
        // Flush buffered bytes first. For example, a client may send a WebSocket close frame just before it leaves.
        if hasBatch { flushNow() }
        if inputIsShut { closeAfterWrites() } else { context?.channel.closeWithoutWaiting() }
        pool.connectionClosed()
    }

    /// Closes the connection after the pending writes. If they take longer than the `stall` timeout, closes it anyway.
    private func closeAfterWrites() {
        guard let context else { return }
        let channel = context.channel
        let limit = worker.loop.scheduleTask(in: worker.timeouts.stall) { channel.closeBelowTLS() }
        channel.closeFuture.whenComplete { _ in limit.cancel() }
        context.closeAfterWrites(mode: .all)
    }

    // MARK: From the channel

    func handlerAdded(context: ChannelHandlerContext) {
        self.context = context
        output = Output(context.channel.allocator)
        let writer = DirectSocket.install(in: context.channel, batch: worker.batch, reader: self)
        if (try? context.pipeline.syncOperations.context(handlerType: NIOSSLHandler.self)) == nil {
            plaintextWriter = writer
        }
        worker.upstreams += 1
    }

    func handlerRemoved(context: ChannelHandlerContext) {
        self.context = nil
        output = nil
        plaintextWriter = nil
    }

    var takesInput: Bool { exchange?.clientTakesMore != false }

    func read(context: ChannelHandlerContext) {
        if takesInput { context.read() } else { readHeld = true }
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        switch phase {
        case .closed: return
        case .idle: return endIdle()
        case .head, .body: break
        }
        inbound.appendInput(unwrapInboundIn(data))
        process()
    }

    func channelReadComplete(context: ChannelHandlerContext) {
        exchange?.flushToClient()
    }

    func channelWritabilityChanged(context: ChannelHandlerContext) {
        isWritable = context.channel.isWritable
        if isWritable { exchange?.upstreamTakesMore() }
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        // The instance has closed its sending side. Only TCP routes get this event, as only they allow half-closure.
        guard event as? ChannelEvent == .inputClosed else { return }
        inputIsShut = true
        (exchange?.request.downstream as? ClientHandler)?.shutOutput()
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        // Many servers close without TLS's `close_notify`, so treat that as a normal close and not as a failure.
        if error as? NIOSSLError != .uncleanShutdown { failed = true }
        context.channel.closeBelowTLS()
    }

    func channelInactive(context: ChannelHandlerContext) {
        let before = phase
        phase = .closed
        switch before {
        case .closed: break
        case .idle: endpoint.forget(self)
        case .head: take()?.upstreamLost(.closedBeforeResponse)
        case .body:
            if case .untilClose = body, !failed || inputIsShut {
                take()?.responseEnded(nil, keep: nil)
            } else {
                take()?.upstreamLost(.broken)
            }
        }
        worker.upstreams -= 1
        if before != .closed { pool.connectionClosed() }
    }

    // MARK: Reading the response

    private func process() {
        while true {
            switch phase {
            case .head: guard readHead() else { return }
            case .body: guard readBody() else { return }
            case .idle, .closed: return
            }
        }
    }

    private func readHead() -> Bool {
        let length: Int? =
            switch inbound.withUnsafeReadableBytes({ scanner.scan($0) }) {
            case .more: nil
            case .bareLineFeed: repair.headLength(in: inbound)
            case .complete(let length): length
            }
        guard length ?? inbound.readableBytes <= worker.settings.maxResponseHeaderBytes else { return failExchange() }
        guard let length, let bytes = inbound.readSlice(length: length) else { return false }
        let hasBareLineFeed: Bool = repair.hasScannedHead
        let isStrict = !hasBareLineFeed && parseHead(bytes)
        guard isStrict || repair.rewrite(bytes).map(parseHead) == true else { return failExchange() }
        scanner = HeadScanner()
        // Status 101 switches to another protocol, such as WebSocket. The request must have offered that protocol. It
        // must also be fully sent, or the upstream server could read the rest of the body as the new protocol.
        if head.status == 101, let exchange, exchange.state.requestComplete,
            exchange.request.head.acceptsSwitch(by: head)
        {
            isTunnel = true
            requestIsChunked = false
            head.body = .untilClose
        } else if head.isInterim {
            interims += 1
            guard head.status != 101, interims <= Self.maxInterim else { return failExchange() }
            return true
        }
        body = BodyDecoder(head.body)
        phase = .body
        exchange?.responseBegan(head)
        return true
    }

    private func parseHead(_ bytes: ByteBuffer) -> Bool {
        (try? head.parse(bytes, forHead: isHeadRequest, maxFields: worker.settings.maxHeaderFields)) != nil
    }

    private func readBody() -> Bool {
        do {
            switch try body.next(&inbound) {
            case .more: return false
            case .data(let chunk): exchange?.responseContinued(chunk)
            case .end: endResponse()
            }
        } catch {
            return repair.endChunkLine(of: &body, after: inbound) || failExchange()
        }
        return true
    }

    private func endResponse() {
        // Reuse the connection only if the next request can safely follow on it. Extra received bytes, a backlog of
        // unsent bytes, an offer to upgrade the protocol, or a malformed response each rule out reuse.
        let isClean = inbound.readableBytes == 0 && head.keepAlive && !offersUpgrade && isWritable && !repair.wasNeeded
        inbound = ByteBuffer()
        head.reset()
        phase = .idle
        guard let exchange = take() else { return close() }
        exchange.responseEnded(body.trailers.flatMap { Trailers($0) }, keep: isClean ? self : nil)
    }

    private func failExchange() -> Bool {
        let exchange = take()
        close()
        exchange?.upstreamLost(.broken)
        return false
    }

    /// Handles input on an idle connection. Such input usually means that the instance is closing the connection.
    private func endIdle() {
        endpoint.forget(self)
        close()
    }

    private func take() -> Exchange? {
        defer { exchange = nil }
        return exchange
    }
}
