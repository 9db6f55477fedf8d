package import NIOCore

/// What a connection speaks that does not speak HTTP/2.
package enum PlainWire: Sendable {
    /// JSON-RPC 2.0: JSON texts whose first has the member `jsonrpc`, or is a batch, or no JSON.
    case jsonRPC
    /// Apus frames, which begin with a zero.
    case frames
    /// Everything else: gob, JSON of Go's `net/rpc/jsonrpc`, HTTP's CONNECT.
    case netRPC
}

/// Holds back the first bytes of a connection until they tell what it speaks, and then gives way to the handlers of that.
package final class PlainWireChooser: ChannelInboundHandler, RemovableChannelHandler {
    package typealias InboundIn = ByteBuffer
    package typealias InboundOut = ByteBuffer

    private let serve: @Sendable (PlainWire, any Channel) throws -> Void
    private var received = ByteBuffer()
    private var framing: JSONRPCFraming
    private var isChosen = false

    /// - Parameters:
    ///   - maxBytes: of the first JSON text.
    ///   - serve: puts handlers into the pipeline; called on the event loop.
    package init(maxBytes: Int, serve: @escaping @Sendable (PlainWire, any Channel) throws -> Void) {
        framing = JSONRPCFraming(maxBytes: maxBytes)
        self.serve = serve
    }

    package func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        if isChosen { return context.fireChannelRead(data) }
        var bytes = unwrapInboundIn(data)
        received.writeImmutableBuffer(bytes)
        guard let wire = wire(of: &bytes) else { return }
        isChosen = true
        do {
            try serve(wire, context.channel)
        } catch {
            return context.close(promise: nil)
        }
        context.fireChannelRead(wrapInboundOut(received))
        context.fireChannelReadComplete()
        received = ByteBuffer()
        context.pipeline.syncOperations.removeHandler(context: context, promise: nil)
    }

    /// Nil while that is open.
    private func wire(of bytes: inout ByteBuffer) -> PlainWire? {
        if received.peekInteger(as: UInt8.self) == Frame.preface[0] { return .frames }
        // Gob begins with a length, which may look like a bracket, and a number that is no ASCII character.
        if let second = received.getInteger(at: received.readerIndex + 1, as: UInt8.self), second >= 0x80 {
            return .netRPC
        }
        framing.append(&bytes)
        do throws(JSONRPCFraming.Failure) {
            guard let text = try framing.next() else { return nil }
            let json = JSONFragment(accepted: text[...])
            guard json.isObject, (try? JSONScanner.check(text)) != nil else { return .jsonRPC }
            return json.members.contains { $0.name == "jsonrpc" } ? .jsonRPC : .netRPC
        } catch {
            return error == .notJSONRPC ? .netRPC : .jsonRPC
        }
    }

    package func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        // No call has come whole.
        if event is ChannelShouldQuiesceEvent, !isChosen { return context.close(promise: nil) }
        context.fireUserInboundEventTriggered(event)
    }
}
