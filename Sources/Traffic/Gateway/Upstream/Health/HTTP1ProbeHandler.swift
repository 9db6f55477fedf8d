import ApusHTTP
import ApusPrimitives
import NIOCore

final class HTTP1ProbeHandler: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer

    private let probe: EndpointProbe
    private var input: ByteBuffer = ByteBuffer()
    private var receivedBytes: Int = 0
    /// Repairs malformed responses as `UpstreamHandler` does, so that a probe accepts what the gateway can forward.
    private var repair: ResponseRepair = ResponseRepair()
    private var head: ResponseHead = ResponseHead()
    /// The decoder of the response body; nil until the head of the final (non-1xx) response has arrived.
    private var body: BodyDecoder?

    init(_ probe: EndpointProbe) {
        self.probe = probe
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        let bytes: ByteBuffer = unwrapInboundIn(data)
        receivedBytes += bytes.readableBytes
        input.appendInput(bytes)
        do {
            if try readResponse() || receivedBytes > EndpointProbe.maxResponseBytes { end("the headers are too long") }
        } catch {
            end("the response is not valid HTTP/1.1")
        }
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) { end(ErrorText.describe(error)) }

    func channelInactive(context: ChannelHandlerContext) { end("the connection was closed before a response") }

    /// Finishes the probe with the response's status, or with `failure` if no response head has arrived.
    private func end(_ failure: String) {
        if body == nil { probe.finish(failure: failure) } else { probe.finish(status: head.status) }
    }

    /// Returns whether the response is complete.
    private func readResponse() throws -> Bool {
        while body == nil {
            guard let length = repair.headLength(in: input), let bytes = input.readSlice(length: length) else {
                return false
            }
            guard let repaired = repair.rewrite(bytes) else { throw ResponseHead.Garbage() }
            try head.parse(repaired, forHead: false, maxFields: .max)
            if !head.isInterim { body = BodyDecoder(head.body) }
        }
        while let chunk = try body?.next(&input) {
            switch chunk {
            case .data: continue
            case .more: return false
            case .end: return true
            }
        }
        return false
    }
}
