import ApusNet
import ApusObservability
import ApusPrimitives
import ApusResilience
import Logging
import NIOCore

/// Serves net/rpc on a channel: every call runs in a task of its own, which is cancelled when the connection closes.
///
/// Responses that are ready together share a flush. The server stops reading from the socket while the client is not
/// reading its responses, or while `maxCalls` calls are in flight.
// Safe: the handler is created and used on its event loop. Other tasks only post to the thread-safe `inbox`.
final class NetRPCServerHandler: ChannelDuplexHandler, @unchecked Sendable {
    typealias InboundIn = ByteBuffer
    typealias OutboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private struct Completion: Sendable {
        let number: Int
        let ticket: NetRPCServerState.Ticket
        let result: Result<ByteBuffer, NetRPCError>
    }

    private let methods: NetRPCMethods
    private let logger: Logger
    private var state: NetRPCServerState
    private var inbox: LoopInbox<Completion>!
    private var context: ChannelHandlerContext?
    private var slot: ConnectionSlot?
    private var tasks: [Int: Task<Void, Never>] = [:]
    private var nextNumber = 0
    private var wantsRead = false
    private var isClosing = false
    /// The timer for `stalledOutputTimeout`, which runs while the channel is not writable.
    private var stall: Scheduled<Void>?

    init(_ methods: NetRPCMethods, settings: NetRPCSettings, logger: Logger) {
        self.methods = methods
        self.logger = logger
        state = NetRPCServerState(settings: settings)
    }

    func handlerAdded(context: ChannelHandlerContext) {
        self.context = context
        slot = ConnectionSlot.track(context.channel)
        inbox = LoopInbox(context.eventLoop) { [weak self] in self?.takeCompletions() }
    }

    func handlerRemoved(context: ChannelHandlerContext) {
        end()
        self.context = nil
    }

    func channelInactive(context: ChannelHandlerContext) {
        end()
        context.fireChannelInactive()
    }

    private func end() {
        isClosing = true
        stall?.cancel()
        for task in tasks.values { task.cancel() }
        tasks = [:]
    }

    /// On graceful shutdown, stops reading new calls and lets the running calls finish.
    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if event is ChannelShouldQuiesceEvent {
            state.endInput()
            flush()
        }
        context.fireUserInboundEventTriggered(event)
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        logger.debug("net/rpc connection failed", metadata: ["reason": "\(ErrorText.describe(error))"])
        context.close(promise: nil)
    }

    // MARK: Calls

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        state.receive(unwrapInboundIn(data))
        beginCalls()
    }

    func channelReadComplete(context: ChannelHandlerContext) {
        takeCompletions()
        context.fireChannelReadComplete()
    }

    private func beginCalls() {
        while !isClosing, context?.channel.isWritable == true, let call = state.next() {
            do {
                if let error = call.error { throw error }
                run(call, try methods.find(call.method))
            } catch {
                state.respond(call.ticket, .failure(NetRPCError(thrown: error)))
            }
        }
    }

    private func run(
        _ call: NetRPCServerState.Call, _ body: @escaping @Sendable (any RPCPayload) async throws -> ByteBuffer
    ) {
        let number = nextNumber
        nextNumber += 1
        slot?.setBusy(true)
        let (inbox, logger, timeout) = (inbox!, logger, state.settings.callTimeout)
        // net/rpc does not propagate traces, so each call starts a new one.
        let trace = TraceContext.root()
        tasks[number] = Task.handling(onEventLoop: state.settings.handlersOnEventLoop) {
            let result: Result<ByteBuffer, NetRPCError>
            do {
                result = .success(
                    try await TraceContext.$current.withValue(trace) {
                        try await Deadline.within(timeout) {
                            try await CallCredentials.receiving(call.authorization) { try await body(call.payload) }
                        }
                    })
            } catch {
                if !NetRPCError.isExpected(error) {
                    logger.error(
                        "net/rpc call failed",
                        metadata: ["method": "\(call.method)", "error": "\(ErrorText.describe(error))"])
                }
                result = .failure(NetRPCError(thrown: error))
            }
            inbox.post(Completion(number: number, ticket: call.ticket, result: result))
        }
    }

    private func takeCompletions() {
        let completions = inbox.takeAll()
        guard !isClosing else { return }
        for completion in completions {
            tasks[completion.number] = nil
            state.respond(completion.ticket, completion.result)
        }
        // Start the buffered calls that were held back by the limit of calls in flight.
        beginCalls()
        flush()
    }

    // MARK: Output

    private func flush() {
        guard let context, !isClosing else { return }
        if context.channel.isWritable, let output = state.takeOutput() {
            context.writeAndFlush(wrapOutboundOut(output), promise: nil)
        }
        if tasks.isEmpty, context.channel.isWritable { slot?.setBusy(false) }
        if state.isOver, state.heldBytes == 0 {
            if let failure = state.failure {
                logger.debug("net/rpc input is not a request", metadata: ["reason": "\(failure)"])
            }
            isClosing = true
            // Close after the pending output has been written.
            let channel = context.channel
            context.writeAndFlush(wrapOutboundOut(ByteBuffer())).whenComplete { _ in channel.close(promise: nil) }
        } else if wantsRead, takesInput {
            wantsRead = false
            context.read()
        }
    }

    private var takesInput: Bool { state.takesCalls && context?.channel.isWritable == true }

    func read(context: ChannelHandlerContext) {
        if takesInput { context.read() } else { wantsRead = true }
    }

    func channelWritabilityChanged(context: ChannelHandlerContext) {
        stall?.cancel()
        stall = nil
        if context.channel.isWritable {
            beginCalls()
            flush()
        } else {
            let timeout = TimeAmount.nanoseconds(state.settings.stalledOutputTimeout.nanoseconds)
            let (channel, logger) = (context.channel, logger)
            stall = context.eventLoop.scheduleTask(in: timeout) {
                logger.info("net/rpc client does not read its responses")
                channel.close(promise: nil)
            }
        }
        context.fireChannelWritabilityChanged()
    }
}
