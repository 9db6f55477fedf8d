import ApusHTTP
import ApusResilience
import HTTPTypes
import Hummingbird
import NIOCore
import NIOHTTPTypes

/// Requests that go from the event loop straight to their handler, with `HostSettings.requestsOnEventLoop`.
extension RequestGate {
    /// Returns whether the request with this head can bypass the connection's task: its whole body has been read.
    ///
    /// A client that does not read its responses is left to that task, which waits until the channel is writable. So is
    /// one that asks for server-sent events, whose handler may watch the connection (see `DirectBodies`).
    func isDirect(
        _ head: RequestHead, _ request: HTTPRequest, bufferedBytes: Int, _ context: ChannelHandlerContext
    ) -> Bool {
        guard service.directBodies != nil, !head.expectsContinue, context.channel.isWritable,
            !request.headerFields.contains(where: { $0.name == .accept && $0.value.hasPrefix("text/event-stream") })
        else { return false }
        switch head.body {
        case .none: return true
        case .bytes(let count): return count <= bufferedBytes
        case .chunked, .untilClose: return false
        }
    }

    /// Runs the handler until it first waits.
    ///
    /// - Returns: whether the response has been written, and the connection is ready for the next request.
    func serve(_ head: HTTPRequest, body: ByteBuffer, _ context: ChannelHandlerContext) -> Bool {
        guard let bodies = service.directBodies else { preconditionFailure("`isDirect` has checked it") }
        let loop = context.eventLoop
        let bound = NIOLoopBound((gate: self, context: context), eventLoop: loop)
        direct = .starting
        let arrival = service.responder.arrival(of: head, isDirect: true)
        let task = Task.immediateDetached { @concurrent [service, control, peer, channel = context.channel] in
            let request = bodies.request(head, body: body)
            let response = await service.respond(to: request, arrival, on: channel, control: control, peer: peer)
            let reply = await DirectReply(response, to: head)
            if loop.inEventLoop, case .starting = bound.value.gate.direct {
                bound.value.gate.direct = .finished(reply)
            } else {
                loop.execute { bound.value.gate.completed(reply, bound.value.context) }
            }
        }
        // Written here and not in the task, so that pipelined requests do not nest.
        guard case .finished(let reply) = direct else {
            // Only now, so that a handler that never waits costs no alarm.
            let expires = arrival.deadline.expires
            direct = .waiting(
                service.responder.time.setAlarm(at: expires) { [control] in control.deadlinePassed(expires) })
            control.directTask = task
            return false
        }
        return send(reply, context)
    }

    private func completed(_ reply: DirectReply, _ context: ChannelHandlerContext) {
        if case .waiting(let alarm) = direct { alarm.cancel() }
        control.directTask = nil
        if send(reply, context) { resume(context) }
    }

    /// - Returns: whether the connection is ready for the next request.
    private func send(_ reply: DirectReply, _ context: ChannelHandlerContext) -> Bool {
        direct = nil
        guard !isFinishing else { return false }
        switch reply {
        case .whole(let head, let body, let trailers):
            write(.head(head), context)
            if let body { write(.body(body), context) }
            write(.end(trailers), context)
            output.flush(to: context)
            return reading == .paused
        case .stream(let response, let request):
            control.handOver(response)
            context.fireChannelRead(wrapInboundOut(.head(request)))
            context.fireChannelRead(wrapInboundOut(.end(nil)))
            context.fireChannelReadComplete()
        case .broken: context.close(mode: .all, promise: nil)
        }
        return false
    }
}
