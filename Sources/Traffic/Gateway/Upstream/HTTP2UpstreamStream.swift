import ApusHTTP
import ApusTraffic
import NIOCore

/// The HTTP/2 stream that carries one attempt of a request to an instance.
final class HTTP2UpstreamStream: UpstreamLink, BatchWriter {
    private let connection: HTTP2UpstreamHandler
    private var id: HTTP2Stream?
    private var exchange: Exchange?
    private var isHeadRequest = false
    /// The number of response bytes received for which no HTTP/2 flow-control credit has been returned yet. While the
    /// client reads slowly, the gateway holds the credit back, which makes the upstream server stop sending.
    private var unconsumed = 0
    private(set) var isWritable = true

    init(of connection: HTTP2UpstreamHandler) {
        self.connection = connection
    }

    func begin(_ exchange: Exchange, _ request: Request, _ facts: ForwardedFacts) {
        self.exchange = exchange
        let head = request.head
        isHeadRequest = head.method == .head
        request.worker.withScratch { lines, headers in
            head.bytes.withUnsafeReadableBytes { headers.append(pseudo: ":method", $0[head.methodSpan]) }
            headers.append(.scheme, connection.pool.plan.tls == nil ? "http" : "https")
            headers.append(.authority, request.authority ?? facts.instanceAuthority)
            HeadWriter.write(to: &lines) { head.writeTarget(to: &$0) }
            lines.withUnsafeReadableBytes { headers.append(pseudo: ":path", $0, indexing: .literal) }
            lines.clear()
            HeadWriter.write(to: &lines) { head.writeFields(to: &$0, facts) }
            // Do not index headers in HPACK. Several clients share this connection, and one of them could guess
            // another's secret header values from how well its own guesses compress.
            headers.append(lines: &lines) { $0.isExactly("host") ? nil : .literal }
            if request.isGRPC || head.withValue(of: "te", { $0?.isText("trailers") == true }) {
                headers.append(.te, "trailers")
            }
            id = connection.open(self, headers, endStream: head.body == .none)
        }
        if id == nil { closed(.refused) }
    }

    func send(_ chunk: ByteBuffer) {
        guard let id else { return }
        connection.willSend()
        guard connection.http2.sendData(chunk, on: id) == .full else { return }
        isWritable = false
        connection.pool.worker.noteBuffered(connection.channel, plus: connection.http2.queuedBytes)
    }

    func sendEnd(_ trailers: Trailers?) {
        if let id { connection.end(id, last: nil, trailers: trailers) }
    }

    /// Does nothing, because the connection writes at the end of the event loop's iteration.
    func flush() {}

    func resumeReading() {
        guard let id, unconsumed > 0, exchange?.clientTakesMore == true else { return }
        connection.willSend()
        connection.http2.consumed(unconsumed, on: id)
        unconsumed = 0
    }

    func close() {
        exchange = nil
        guard let id = id.take() else { return }
        connection.willSend()
        connection.http2.reset(id, .cancel)
    }

    func received(_ headers: HTTP2Headers, endStream: Bool) {
        let worker = connection.pool.worker
        let isBodiless = isHeadRequest || headers.has(.status, "204") || headers.has(.status, "304")
        let lines = headers.responseLines(isEmpty: endStream && !isBodiless)
        var head = ResponseHead()
        head.fields.reserveCapacity(headers.count)
        guard lines.readableBytes <= worker.settings.maxResponseHeaderBytes,
            (try? head.parse(lines, forHead: isHeadRequest, maxFields: worker.settings.maxHeaderFields)) != nil,
            !endStream || head.body == .none
        else {
            exchange?.upstreamLost(.broken)
            return
        }
        // A response with `content-length: 0` may still have trailers. Its body was parsed as `.none`, which would end
        // the response below. Change the body to `.bytes(0)` to wait for the end of the stream instead.
        if !endStream, !isBodiless, head.body == .none { head.body = .bytes(0) }
        exchange?.responseBegan(head)
        // Defer flushing the head, because the body usually arrives in the same read and can go out in the same write.
        if head.body == .none { responseEnded(nil) } else { worker.batch.add(self) }
    }

    func writeBatch() {
        exchange?.flushToClient()
    }

    func received(_ chunk: ByteBuffer, endStream: Bool) {
        unconsumed += chunk.readableBytes
        exchange?.responseContinued(chunk)
        if endStream { return responseEnded(nil) }
        exchange?.flushToClient()
        resumeReading()
    }

    func responseEnded(_ trailers: Trailers?) {
        exchange?.responseEnded(trailers, keep: nil)
    }

    func becameWritable() {
        isWritable = true
        exchange?.upstreamTakesMore()
    }

    func closed(_ reason: HTTP2CloseReason) {
        id = nil
        switch reason {
        case .refused: exchange?.streamRefused()
        case .resetByPeer(let code): exchange?.streamReset(code)
        case .connectionLost: exchange?.upstreamLost(.closedBeforeResponse)
        case .completed, .resetByUs: exchange?.upstreamLost(.broken)
        }
    }
}
