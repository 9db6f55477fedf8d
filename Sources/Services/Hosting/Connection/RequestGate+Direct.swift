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
    /// The continuation of a worker task that waits for a request. Resume it with the next request, or with nil to end
    /// the task.
    typealias IdleWorker = UnsafeContinuation<DirectRequest?, Never>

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
    func serve(_ request: DirectRequest, _ context: ChannelHandlerContext) {
        guard service.startsOnEventLoop else { return startOnPool(request, context) }
        guard hasWaited else {
            direct = .starting
            // Queue the handler instead of calling it now. A busy event loop then reads from all its sockets first, and
            // runs the handlers back to back, which keeps their code and data in the CPU's caches.
            return context.eventLoop.assumeIsolatedUnsafeUnchecked().execute { self.start(request, context) }
        }
        if let worker = idleWorker.take() {
            worker.resume(returning: request)
        } else {
            startWorker(with: request, context)
        }
        setAlarm(for: request)
    }

    /// Runs the handler in a new task on the global pool. The task ends with the request, so that an idle connection
    /// does not keep a task's stack in memory.
    private func startOnPool(_ request: DirectRequest, _ context: ChannelHandlerContext) {
        let loop: any EventLoop = context.eventLoop
        let bound = NIOLoopBound((gate: self, context: context), eventLoop: loop)
        setAlarm(for: request)
        queue.yield(
            .request { [service, control, peer, channel = context.channel] in
                let reply: DirectReply = await service.reply(to: request, on: channel, control: control, peer: peer)
                loop.execute { bound.value.gate.completed(reply, by: nil, bound.value.context) }
            })
    }

    /// Runs the handler on the event loop until it returns or suspends.
    private func start(_ request: DirectRequest, _ context: ChannelHandlerContext) {
        guard !isFinishing else { return }
        let loop = context.eventLoop
        let bound = NIOLoopBound((gate: self, context: context), eventLoop: loop)
        let task = Task.startImmediatelyDetached { [service, control, peer, channel = context.channel] in
            let reply = await service.reply(to: request, on: channel, control: control, peer: peer)
            if loop.inEventLoop, case .starting = bound.value.gate.direct { bound.value.gate.direct = .finished }
            loop.execute { bound.value.gate.completed(reply, by: nil, bound.value.context) }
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

    /// Starts a task that serves this connection's requests one after the other on the global pool. That is several
    /// times cheaper than starting a task for each request.
    private func startWorker(with first: DirectRequest, _ context: ChannelHandlerContext) {
        let loop = context.eventLoop
        let bound = NIOLoopBound((gate: self, context: context), eventLoop: loop)
        // Capturing the request directly would keep it in memory until the task ends. So pass it in a box that the task
        // empties.
        let first = Locked<DirectRequest?>(first)
        control.directTask = Task.detached { [service, control, peer, channel = context.channel] in
            var next = first.withLock { $0.take() }
            while let request = next.take() {
                let reply = await service.reply(to: consume request, on: channel, control: control, peer: peer)
                // A cancelled task stays cancelled, so end this worker. The next request starts a new one.
                if Task.isCancelled {
                    return loop.execute { bound.value.gate.completed(reply, by: nil, bound.value.context) }
                }
                next = await withUnsafeContinuation { worker in
                    loop.execute { bound.value.gate.completed(reply, by: worker, bound.value.context) }
                }
            }
        }
    }

    func stopIdleWorker() { idleWorker.take()?.resume(returning: nil) }

    /// Sends a handler's reply. `worker` is the task that ran the handler, and now waits to run this connection's next
    /// request. It is nil if the task has ended instead.
    private func completed(_ reply: DirectReply, by worker: IdleWorker?, _ context: ChannelHandlerContext) {
        if case .waiting(let alarm) = direct { alarm.cancel() }
        if worker == nil { control.directTask = nil }
        idleWorker = worker
        if isFinishing { stopIdleWorker() }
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
