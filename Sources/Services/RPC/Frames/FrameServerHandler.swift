import ApusNet
import ApusPrimitives
import Logging
import NIOCore

/// Serves frames on a channel. Each call runs in its own task, and responses that are ready together share a write.
/// The server stops reading from the socket while the client is not reading its responses.
// Safe: the handler is created and used on its event loop. Other tasks only post to the thread-safe `inbox`.
final class FrameServerHandler: ChannelDuplexHandler, @unchecked Sendable {
    typealias InboundIn = ByteBuffer
    typealias OutboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private struct Running {
        let task: Task<Void, Never>
        let stream: FrameStream?
        /// The error that aborted the call. If set, it is sent instead of the handler's result.
        var failure: Problem?
    }

    private enum Phase {
        /// Accepts calls. Becomes `draining` on shutdown or when idle, and `over` on bad input or disconnection.
        case serving
        /// Accepts no new calls. Becomes `over` after the last response.
        case draining
        case over
    }

    /// How long the socket stays open after the server has closed its sending side. Closing immediately with unread
    /// input would reset the TCP connection, and the client could lose the last responses.
    private static let linger = TimeAmount.milliseconds(500)

    /// The maximum size of one socket write. The server disconnects a client if a write stays blocked for
    /// `stalledOutputTimeout`. Writes are kept small so that even a slow client can read each chunk in time.
    private static let chunkBytes = 256 * 1024

    private let server: FrameServer
    private var parser: FrameParser
    private var output = ByteBuffer()
    private var running: [UInt64: Running] = [:]
    private var lastCall: UInt64 = 0
    private var phase = Phase.serving
    private var inbox: LoopInbox<Frame>!
    private var context: ChannelHandlerContext?
    private var slot: ConnectionSlot?
    private var wantsRead = false
    private var idleCheck: Scheduled<Void>?
    private var stall: Scheduled<Void>?

    init(_ server: FrameServer) {
        self.server = server
        parser = FrameParser(maxBytes: server.settings.maxMessageBytes, expectsPreface: true)
    }

    // MARK: The connection

    func handlerAdded(context: ChannelHandlerContext) {
        self.context = context
        slot = ConnectionSlot.track(context.channel)
        inbox = LoopInbox(context.eventLoop) { [weak self] in self?.takePosts() }
        let maxEnvelopeBytes = UInt32(clamping: min(server.settings.maxMessageBytes, FrameEnvelope.maxBytes))
        var features = ByteBuffer()
        features.writeMultipleIntegers(maxEnvelopeBytes, Frame.helloFlags)
        for fingerprint in server.methods.fingerprints { features.writeInteger(fingerprint) }
        Frame(.hello, UInt64(max(1, server.settings.maxCalls)), features).write(to: &output)
        drainWhenIdle()
    }

    func handlerRemoved(context: ChannelHandlerContext) {
        end()
        idleCheck?.cancel()
        stall?.cancel()
        self.context = nil
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if event is ChannelShouldQuiesceEvent { drain() } else { context.fireUserInboundEventTriggered(event) }
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        server.logger.debug("a frame protocol connection failed", metadata: ["reason": "\(ErrorText.describe(error))"])
        context.close(promise: nil)
    }

    private func drainWhenIdle() {
        idleCheck = context?.eventLoop.scheduleTask(in: TimeAmount(server.settings.idleTimeout)) { [self, lastCall] in
            if self.lastCall == lastCall, running.isEmpty { drain() } else { drainWhenIdle() }
        }
    }

    private func drain() {
        guard phase == .serving else { return }
        phase = .draining
        Frame(.goAway, lastCall).write(to: &output)
        flush()
    }

    /// Cancels the running calls, writes the pending output, and then closes the connection.
    private func end() {
        guard phase != .over, let context else { return }
        phase = .over
        for call in exchange(&running, with: [:]).values { call.task.cancel() }
        let channel = context.channel
        guard channel.isActive else { return }
        context.writeAndFlush(wrapOutboundOut(exchange(&output, with: ByteBuffer())), promise: nil)
        channel.close(mode: .output).whenComplete { _ in
            channel.eventLoop.scheduleTask(in: Self.linger) { channel.close(promise: nil) }
        }
    }

    // MARK: Calls

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard phase != .over else { return }
        parser.append(unwrapInboundIn(data))
        do throws(Problem) {
            while let item = try parser.next() { try receive(item) }
        } catch {
            Frame(error, for: 0).write(to: &output)
            end()
        }
    }

    func channelReadComplete(context: ChannelHandlerContext) { takePosts() }

    /// - Throws: a problem that ends the connection.
    private func receive(_ item: FrameParser.Item) throws(Problem) {
        switch item {
        case .tooLong(let kind, let call):
            let problem = Problem.payloadTooLarge(limit: server.settings.maxMessageBytes)
            // An envelope is a frame that holds several calls. An oversized frame is skipped unread, so the server
            // cannot tell which calls to reject. Fail the whole connection instead.
            if kind == .envelope { throw problem }
            guard kind == .call || kind == .open else { return abort(call, problem) }
            if try admits(call) { Frame(problem, for: call).write(to: &output) }
        case .frame(let frame):
            switch frame.kind {
            case .call, .open:
                guard try admits(frame.call) else { return }
                do throws(Problem) { try begin(frame) } catch { Frame(error, for: frame.call).write(to: &output) }
            case .envelope: try beginEnvelope(frame)
            case .value, .credit, .end:
                do throws(Problem) { try running[frame.call]?.stream?.receive(frame) } catch {
                    abort(frame.call, error)
                }
            case .cancel: abort(frame.call, Problem(status: 499, title: "Client Closed Request"))
            case .hello, .result, .failure, .goAway: throw .badRequest("A client cannot send \(frame.kind).")
            }
        }
    }

    private func admits(_ call: UInt64) throws(Problem) -> Bool {
        guard phase == .serving else { return false }
        guard call > lastCall else { throw .badRequest("Call \(call) follows call \(lastCall).", field: "call") }
        lastCall = call
        return true
    }

    private func begin(_ frame: Frame) throws(Problem) {
        var input = frame.payload
        let head = try FrameCallHead(reading: &input)
        let handler = try server.methods.find(head.method, withStreams: frame.kind == .open)
        try begin(frame.call, of: handler, head, input, onEventLoop: server.settings.handlersOnEventLoop)
    }

    /// - Throws: `Problem` if the envelope is malformed or a call ID is out of order. This ends the connection.
    private func beginEnvelope(_ frame: Frame) throws(Problem) {
        let calls = try FrameEnvelope.calls(in: frame.payload)
        let found = Result { () throws(Problem) in try server.methods.find(calls[0].head.method, withStreams: false) }
        // An envelope holds several calls of one method. If the method processes calls in batches, these calls should
        // share a batch. So hold the method's queue until all of them are in it.
        let queue = try? found.get().batchQueue
        queue?.hold()
        defer { queue?.release() }
        // Start batched calls on this event loop, so that they enter the queue synchronously, while it is still held.
        let onEventLoop = server.settings.handlersOnEventLoop || queue != nil
        for (offset, call) in calls.enumerated() {
            // `&+` avoids a trap on overflow. If the call ID wraps around, `admits` rejects it as out of order.
            let number = frame.call &+ UInt64(offset)
            guard try admits(number) else { return }
            do throws(Problem) {
                try begin(number, of: try found.get(), call.head, call.input, onEventLoop: onEventLoop)
            } catch {
                Frame(error, for: number).write(to: &output)
            }
        }
    }

    private func begin(
        _ call: UInt64, of handler: RPCHandler, _ sent: FrameCallHead, _ bytes: ByteBuffer, onEventLoop: Bool
    ) throws(Problem) {
        guard running.count < max(1, server.settings.maxCalls) else {
            throw .tooManyRequests("The credit of \(running.count) calls is used up.")
        }
        let head = server.settings.carriesContext ? sent : FrameCallHead(withoutContext: sent.method)
        let (body, input, inbox) = (handler.body, FrameValue(bytes: bytes), inbox!)
        let hasStreams: Bool = handler.signature.streaming != .none
        let stream = hasStreams ? FrameStream(call, isByName: input.isByName) { inbox.post($0) } : nil
        let task = Task.handling(onEventLoop: onEventLoop) {
            do {
                let output = try await head.run {
                    switch body {
                    case .unary(let body): return try await body(input)
                    case .streaming(let body):
                        if let stream { try await body(stream) }
                        return ByteBuffer()
                    }
                }
                inbox.post(Frame(.result, call, output))
            } catch {
                inbox.post(Frame(self.problem(of: error, thrownBy: head.method), for: call))
            }
        }
        if stream != nil { Frame(.credit, call, ByteBuffer(integer: UInt32(0))).write(to: &output) }
        running[call] = Running(task: task, stream: stream)
        slot?.setBusy(true)
    }

    private func problem(of error: any Error, thrownBy method: String) -> Problem {
        if let problem = Problem(answering: error) { return problem }
        if !Task.isCancelled {
            server.logger.error(
                "a handler failed", metadata: ["method": "\(method)", "error": "\(ErrorText.describe(error))"])
        }
        return .internalError()
    }

    /// Cancels a call so that it fails with `problem`. The call counts toward `maxCalls` until its handler returns.
    private func abort(_ call: UInt64, _ problem: Problem) {
        guard let known = running[call], known.failure == nil else { return }
        running[call]?.failure = problem
        known.task.cancel()
        known.stream?.end(throwing: CancellationError())
    }

    // MARK: Output

    private func takePosts() {
        for frame in inbox.takeAll() {
            if output.readableBytes > server.settings.maxHeldBytes {
                abort(frame.call, .unavailable("The caller does not read its responses.", policy: "held-bytes"))
            }
            if frame.kind == .result || frame.kind == .failure {
                guard let ended = running.removeValue(forKey: frame.call) else { continue }
                ended.stream?.end(throwing: nil)
                (ended.failure.map { Frame($0, for: frame.call) } ?? frame).write(to: &output)
            } else if let known = running[frame.call], known.failure == nil {
                frame.write(to: &output)
            }
        }
        flush()
    }

    private func flush() {
        guard let context, phase != .over else { return }
        while output.readableBytes > 0, context.channel.isWritable {
            context.writeAndFlush(wrapOutboundOut(nextChunk()), promise: nil)
        }
        guard running.isEmpty, output.readableBytes == 0 else { return }
        slot?.setBusy(false)
        if phase == .draining { end() }
    }

    private func nextChunk() -> ByteBuffer {
        guard let chunk = output.readBytes(length: Self.chunkBytes) else {
            return exchange(&output, with: ByteBuffer())
        }
        if output.readerIndex > output.readableBytes { output.discardReadBytes() }
        return ByteBuffer(bytes: chunk)
    }

    func read(context: ChannelHandlerContext) {
        if context.channel.isWritable { context.read() } else { wantsRead = true }
    }

    func channelWritabilityChanged(context: ChannelHandlerContext) {
        stall?.cancel()
        let channel = context.channel
        if channel.isWritable {
            flush()
            if exchange(&wantsRead, with: false) { read(context: context) }
        } else {
            stall = context.eventLoop.scheduleTask(in: TimeAmount(server.settings.stalledOutputTimeout)) {
                channel.close(promise: nil)
            }
        }
    }
}
