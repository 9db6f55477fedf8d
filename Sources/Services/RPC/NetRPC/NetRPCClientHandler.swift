import ApusPrimitives
import ApusResilience
import NIOCore

/// A client's call. It is pending until it gets a response, times out or is cancelled, or until the connection ends.
final class NetRPCPendingCall: Sendable {
    let method: String
    let input: ByteBuffer
    let deadline: Deadline?
    let token: BearerToken? = CallCredentials.outgoingToken
    private let state = Locked<(continuation: CheckedContinuation<any RPCPayload, any Error>?, isOver: Bool)>(
        (nil, false))

    init(method: String, input: ByteBuffer, deadline: Deadline?) {
        (self.method, self.input, self.deadline) = (method, input, deadline)
    }

    var isOver: Bool { state.withLock { $0.isOver } }

    func wait(_ continuation: CheckedContinuation<any RPCPayload, any Error>) -> Bool {
        state.withLock { state in
            guard !state.isOver else { return false }
            state.continuation = continuation
            return true
        }
    }

    func finish(_ result: Result<any RPCPayload, any Error>) {
        let continuation = state.withLock { state in
            defer { state = (nil, true) }
            return state.continuation
        }
        continuation?.resume(with: result)
    }
}

// Safe: the handler's state is confined to its event loop. Other threads only post to the thread-safe `inbox`.
final class NetRPCClientHandler: ChannelInboundHandler, @unchecked Sendable {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private enum Post: Sendable {
        case call(NetRPCPendingCall)
        /// A call was cancelled, so the handler can remove it from its pending calls.
        case sweep
    }

    private let settings: NetRPCSettings
    private var state: NetRPCClientState
    private var inbox: LoopInbox<Post>!
    private var context: ChannelHandlerContext?
    private var calls: [UInt64: NetRPCPendingCall] = [:]
    /// The time at which the timer next checks for expired calls. No pending call has an earlier deadline.
    private var wakes = MonotonicTime.distantFuture
    /// The reason why the connection no longer accepts calls.
    private var failure: Problem?

    init(_ state: NetRPCClientState, settings: NetRPCSettings, loop: any EventLoop) {
        (self.state, self.settings) = (state, settings)
        inbox = LoopInbox(loop) { [weak self] in self?.takePosts() }
    }

    // MARK: From any thread

    func start(_ call: NetRPCPendingCall) { inbox.post(.call(call)) }

    func cancel(_ call: NetRPCPendingCall) {
        call.finish(.failure(CancellationError()))
        inbox.post(.sweep)
    }

    // MARK: On the event loop

    func handlerAdded(context: ChannelHandlerContext) {
        self.context = context
        if context.channel.isActive { flush() }
    }

    func channelActive(context: ChannelHandlerContext) {
        flush()
        context.fireChannelActive()
    }

    func handlerRemoved(context: ChannelHandlerContext) {
        end(.badGateway("The connection was closed."))
        self.context = nil
    }

    func channelInactive(context: ChannelHandlerContext) {
        end(.badGateway("The connection was closed."))
        context.fireChannelInactive()
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        end(.badGateway("The connection failed: \(ErrorText.describe(error))."))
        context.close(promise: nil)
    }

    private func end(_ problem: Problem) {
        guard failure == nil else { return }
        failure = problem
        for call in calls.values { call.finish(.failure(problem)) }
        calls = [:]
    }

    private func takePosts() {
        var hasGone = false
        for post in inbox.takeAll() {
            switch post {
            case .call(let call): begin(call)
            case .sweep: hasGone = true
            }
        }
        if hasGone { calls = calls.filter { !$0.value.isOver } }
        flush()
    }

    private func begin(_ call: NetRPCPendingCall) {
        guard !call.isOver else { return }
        if let failure {
            call.finish(
                .failure(Problem.notSent(failure.detail ?? failure.title, policy: "connection", retryAfter: nil)))
        } else if calls.count >= settings.maxCalls || state.heldBytes > settings.maxHeldBytes {
            let detail = "\(calls.count) calls are under way on this connection, \(state.heldBytes) bytes wait."
            call.finish(.failure(Problem.notSent(detail, policy: "concurrency-limit", retryAfter: nil)))
        } else {
            calls[state.call(call.method, call.input, token: call.token)] = call
            if let deadline = call.deadline { wake(at: deadline.expires) }
        }
    }

    private func wake(at moment: MonotonicTime) {
        guard moment < wakes, let context else { return }
        wakes = moment
        let left = max(moment - TimeSource.continuous.now(), .zero)
        context.eventLoop.assumeIsolated().scheduleTask(in: .nanoseconds(left.nanoseconds)) { [weak self] in
            self?.endLateCalls(at: moment)
        }
    }

    private func endLateCalls(at moment: MonotonicTime) {
        // Ignore this timer if a timer for an earlier deadline has replaced it.
        guard moment == wakes else { return }
        wakes = .distantFuture
        let now = TimeSource.continuous.now()
        for call in calls.values where call.deadline?.hasPassed(at: now) == true {
            call.finish(.failure(Problem.timeout("No response to \(call.method) arrived in time.")))
        }
        calls = calls.filter { !$0.value.isOver }
        if let next = calls.values.compactMap(\.deadline?.expires).min() { wake(at: next) }
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        do {
            try state.receive(unwrapInboundIn(data))
            while let (sequence, result) = try state.next() {
                // The lookup finds nothing for a call that was cancelled or has timed out, so its response is dropped.
                calls.removeValue(forKey: sequence)?.finish(result.mapError(\.problem))
            }
        } catch {
            end(error as? Problem ?? .badGateway("The server's response is not net/rpc: \(error)."))
            context.close(promise: nil)
        }
        flush()
    }

    func channelWritabilityChanged(context: ChannelHandlerContext) {
        flush()
        context.fireChannelWritabilityChanged()
    }

    private func flush() {
        guard let context, context.channel.isActive else { return }
        while context.channel.isWritable, let output = state.takeOutput() {
            context.writeAndFlush(wrapOutboundOut(output), promise: nil)
        }
    }
}
