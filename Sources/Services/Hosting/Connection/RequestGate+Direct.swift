import ApusChannels
import ApusHTTP
import ApusPrimitives
import ApusResilience
import HTTPTypes
import Hummingbird
import NIOCore
import NIOHTTPTypes

/// Serves direct requests, which go from the event loop straight to their handler, bypassing Hummingbird's request
/// loop.
extension RequestGate {
    /// Returns whether the whole request has arrived with its head.
    func isComplete(_ head: RequestHead, bufferedBytes: Int) -> Bool {
        if head.expectsContinue { return false }
        switch head.body {
        case .none: return true
        case .bytes(let count): return count <= bufferedBytes
        case .chunked, .untilClose: return false
        }
    }

    /// Starts the request's handler, normally on the global thread pool. It starts on the event loop instead if
    /// `startsOnEventLoop` is true and no earlier handler on this connection has suspended.
    func serve(_ head: HTTPRequest, body: ByteBuffer, _ arrival: RequestArrival, _ context: ChannelHandlerContext) {
        let request = DirectRequest(
            head, body: body, arrival: arrival, on: context.channel, control: control, peer: peer
        ) {
            self.completed($0, context)
        }
        if service.startsOnEventLoop, !hasWaited {
            direct = .starting
            // Queue the handler instead of calling it now. A busy event loop then reads from all its sockets first, and
            // runs the handlers back to back, which keeps their code and data in the CPU's caches.
            return context.eventLoop.assumeIsolatedUnsafeUnchecked().execute { self.start(request, context) }
        }
        setAlarm(for: request)
        if !service.workers.submit(request) { request.complete(with: .broken) }
    }

    /// Runs the handler on the event loop until it returns or suspends.
    private func start(_ request: DirectRequest, _ context: ChannelHandlerContext) {
        guard !isFinishing else { return }
        let loop = context.eventLoop
        let bound = NIOLoopBound(self, eventLoop: loop)
        let task = Task.startImmediatelyDetached { [service] in
            let reply = await service.reply(to: request)
            if loop.inEventLoop, case .starting = bound.value.direct { bound.value.direct = .finished }
            request.complete(with: reply)
        }
        if case .finished = direct { return }
        control.directTask = task
        hasWaited = true
        // Set the deadline timer only now that the handler has suspended. A handler that never suspends needs no timer.
        setAlarm(for: request)
    }

    private func setAlarm(for request: DirectRequest) {
        direct = .waiting(control.cancelHandler(at: request.arrival.deadline, on: service.responder.time))
    }

    private func completed(_ reply: DirectReply, _ context: ChannelHandlerContext) {
        if case .waiting(let alarm) = direct { alarm.cancel() }
        if service.startsOnEventLoop { control.directTask = nil }
        if send(reply, context) { resume(context) }
    }

    /// Writes `reply`, and returns whether the connection is ready for the next request.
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
        case .stream(let response):
            forward(DirectReply.standIn, .write(response), context)
            context.fireChannelRead(wrapInboundOut(.end(nil)))
            context.fireChannelReadComplete()
        case .broken: context.close(mode: .all, promise: nil)
        }
        return false
    }
}
