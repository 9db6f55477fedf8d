import ApusHTTP
import ApusRPC
import HTTPTypes
import Hummingbird
import NIOCore
import NIOHTTP1
import NIOHTTPTypes

extension RequestGate {
    /// Fails the incoming request. The error goes to the request's handler if one has started, or else to the client.
    func fail(_ fault: RequestFault, _ context: ChannelHandlerContext) {
        let problem = HeadCheck.problem(of: fault, limits: limits)
        guard reading == .body else { return reject(problem, context) }
        reading = .discarding
        service.rejected(problem)
        context.fireErrorCaught(problem)
        // The handler should now throw `problem` or finish its response. Abort the connection if that takes too long.
        expire(in: limits.readTimeout, context)
    }

    func reject(_ problem: Problem, _ context: ChannelHandlerContext) {
        let (head, body): (HTTPResponse, ByteBuffer) = service.rejection(problem)
        var exchange = Exchange()
        write(head, answering: &exchange)
        output.append { $0.writeImmutableBuffer(body) }
        finish(context)
    }

    func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
        write(unwrapOutboundIn(data), context)
        promise?.succeed()
    }

    func write(_ part: HTTPResponsePart, _ context: ChannelHandlerContext) {
        guard var open = exchange else { return }
        switch part {
        case .head(let head):
            // Do not reuse the connection if it is draining (about to close), or if the request has not been read to
            // its end. `reading` is `.paused` only once the whole request has been read.
            if isDraining || reading != .paused { open.isReusable = false }
            write(head, answering: &open)
            exchange = open
            if open.isOld, open.hasBody, !head.headerFields.contains(.contentLength) {
                resetsOnClose = true
                context.channel.setResetsOnClose(true)
            }
        case .body(let bytes):
            if open.hasBody, bytes.readableBytes > 0 { output.append(bytes, chunked: open.isChunked, to: context) }
            if unsent.add(bytes.readableBytes) { watchBacklog(context) }
        case .end(let trailers):
            if open.isChunked {
                output.append { out in
                    out.writeStaticString("0\r\n")
                    for field in trailers ?? [:] { out.write(field) }
                    out.writeStaticString("\r\n")
                }
            }
            exchange = nil
            if !open.isReusable || isDraining { finish(context) }
        }
    }

    func flush(context: ChannelHandlerContext) {
        output.flush(to: context)
        if exchange == nil, reading == .paused { resume(context) }
    }

    /// Writes a response head, and adds the framing and keep-alive fields (RFC 9112, sections 6.3 and 9.3).
    private func write(_ head: HTTPResponse, answering exchange: inout Exchange) {
        let status = head.status
        let date = date.now()
        var hasLength = false
        output.append { out in
            out.write(status)
            for field in head.headerFields {
                switch ResponseField(field.name) {
                case .plain, .hopByHop: out.write(field)
                case .length where status.allowsBody:
                    hasLength = true
                    out.write(field)
                case .connection where field.value.lowercased() == "close": exchange.isReusable = false
                case .length, .connection, .replaced: break
                }
            }
            exchange.hasBody = status.allowsBody && !exchange.isHead
            if exchange.hasBody, !hasLength {
                // HTTP/1.0 has no chunked encoding, so closing the connection ends the body.
                if exchange.isOld { exchange.isReusable = false } else { exchange.isChunked = true }
            }
            if exchange.isChunked { out.writeStaticString("transfer-encoding: chunked\r\n") }
            if !exchange.isReusable {
                out.writeStaticString("connection: close\r\n")
            } else if exchange.isOld {
                out.writeStaticString("connection: keep-alive\r\n")
            }
            out.writeStaticString("Date: ")
            out.writeString(date)
            out.writeStaticString("\r\nServer: apus\r\n\r\n")
        }
    }
}

extension ByteBuffer {
    fileprivate mutating func write(_ status: HTTPResponse.Status) {
        if status.code == 200 { return _ = writeStaticString("HTTP/1.1 200 OK\r\n") }
        if status.code == 201 { return _ = writeStaticString("HTTP/1.1 201 Created\r\n") }
        let reason = HTTPResponseStatus(statusCode: status.code, reasonPhrase: status.reasonPhrase).reasonPhrase
        writeString("HTTP/1.1 \(status.code) \(reason)\r\n")
    }

    /// Writes a header line. It needs no check for line breaks, because `HTTPField` cannot contain any.
    fileprivate mutating func write(_ field: HTTPField) {
        writeString(field.name.rawName)
        writeStaticString(": ")
        field.withUnsafeBytesOfValue { _ = writeBytes(UnsafeRawBufferPointer($0)) }
        writeStaticString("\r\n")
    }
}
