import ApusChannels
import ApusPrimitives
import DequeModule
import NIOCore

/// The client side of an `RPCWire.frames` connection. Calls beyond the server's in-flight limit wait in a queue.
// Safe: it is confined to its event loop, and callers reach it through its inbox.
final class FrameClientHandler: ChannelInboundHandler, @unchecked Sendable {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    /// The call was not sent, because the server's schema for the method is missing or differs from the client's.
    struct SchemaMismatch: Error {}

    // Safe: only two properties are mutable. The event loop sets `stream` once, before it wakes the caller that reads
    // it, and only the event loop uses `number`.
    final class Call: @unchecked Sendable {
        let kind: Frame.Kind
        let head: FrameCallHead
        let input: ByteBuffer
        /// The hash of the method's name and its input and output types, which is compared with the server's hash. Nil
        /// if values are encoded by field name, because the types then need not match.
        let fingerprint: UInt64?
        /// Whether the call may share a `FrameEnvelope` with other calls of the same method.
        let mayShareFrame: Bool
        /// Receives the call's output. For a streaming call, it receives an empty buffer once the call is accepted.
        let waiter: Waiter<ByteBuffer>
        fileprivate(set) var stream: FrameStream?
        fileprivate var number: UInt64?

        init(
            _ kind: Frame.Kind, _ head: FrameCallHead, _ input: ByteBuffer, fingerprint: UInt64?, mayShareFrame: Bool,
            _ waiter: Waiter<ByteBuffer>
        ) {
            self.kind = kind
            self.head = head
            self.input = input
            self.fingerprint = fingerprint
            self.mayShareFrame = mayShareFrame
            self.waiter = waiter
        }

        fileprivate func fail(_ error: any Error) {
            waiter.answer(.failure(error))
            stream?.end(throwing: (error as? WireFailure)?.problem ?? error)
        }
    }

    enum Post: Sendable {
        case begin(Call)
        /// Cancels a call whose caller no longer waits for it.
        case abandon(Call)
        case frame(Frame)
    }

    private let address: String
    private let settings: FrameSettings
    private(set) var inbox: LoopInbox<Post>!
    /// The error for new calls, once the connection stops accepting them.
    let newCallError = Locked<WireFailure?>(nil)
    /// Succeeds when the server's `hello` frame arrives, and fails if the connection ends first.
    let connected = Signal<Void>()
    private var parser: FrameParser
    private var output = ByteBuffer(bytes: Frame.preface)
    private var context: ChannelHandlerContext?
    private var waiting = Deque<Call>()
    private var running: [UInt64: Call] = [:]
    private var lastCall: UInt64 = 0
    /// The maximum number of calls in flight; 0 until the server's `hello` frame arrives.
    private var credit: UInt64 = 0
    /// The size of the largest `FrameEnvelope` that the server accepts.
    private var maxEnvelopeBytes = 0
    /// The schema hashes of the server's methods; nil before its `hello` frame.
    private var fingerprints: Set<UInt64>?
    private var greeting: Scheduled<Void>?

    init(address: String, settings: FrameSettings, loop: any EventLoop) {
        (self.address, self.settings) = (address, settings)
        parser = FrameParser(maxBytes: settings.maxMessageBytes, expectsPreface: false)
        inbox = LoopInbox(loop) { [weak self] in self?.takePosts() }
    }

    // MARK: The connection

    /// Starts the timeout for the server's `hello` frame. The channel is already connected when this handler is added.
    func handlerAdded(context: ChannelHandlerContext) {
        self.context = context
        greeting = context.eventLoop.scheduleTask(in: TimeAmount(settings.connectTimeout)) {
            self.end("no greeting within \(DurationText.rounded(self.settings.connectTimeout))")
        }
        flush()
    }

    func handlerRemoved(context: ChannelHandlerContext) {
        self.context = nil
        end("the connection was closed")
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) { end(ErrorText.describe(error)) }

    func channelWritabilityChanged(context: ChannelHandlerContext) { flush() }

    func end(_ reason: String) {
        greeting?.cancel()
        connected.fail(FrameClient.ConnectionError(reason: reason))
        reject(.unreachable(address, reason))
        for call in exchange(&running, with: [:]).values { call.fail(WireFailure.lost(address, reason)) }
        context?.close(promise: nil)
    }

    private func reject(_ failure: WireFailure) {
        newCallError.withLock { $0 = $0 ?? failure }
        for call in exchange(&waiting, with: []) { call.fail(failure) }
    }

    // MARK: Calls

    private func takePosts() {
        let rejection = newCallError.withLock { $0 }
        for post in inbox.takeAll() {
            switch post {
            case .begin(let call):
                // Calls are normally only queued here and started after this loop, so that several can share one frame.
                // If the queue is full, start the queued calls now to make room for this call.
                if waiting.count >= max(1, settings.maxCalls) { beginCalls() }
                if let rejection {
                    call.fail(rejection)
                } else if !fits(call) {
                    call.fail(SchemaMismatch())
                } else if waiting.count >= max(1, settings.maxCalls) {
                    let detail = "\(running.count) calls to \(address) are under way, and \(waiting.count) wait."
                    call.fail(WireFailure.notSent(detail, policy: "concurrency-limit"))
                } else {
                    waiting.append(call)
                }
            case .abandon(let call): abandon(call, CancellationError())
            case .frame(let frame): if running[frame.call] != nil { frame.write(to: &output) }
            }
        }
        flush()
    }

    private func fits(_ call: Call) -> Bool {
        guard let fingerprints, let own = call.fingerprint else { return true }
        return fingerprints.contains(own)
    }

    private func learnFingerprints(from bytes: inout ByteBuffer) {
        var known: Set<UInt64> = []
        while let fingerprint = bytes.readInteger(as: UInt64.self) { known.insert(fingerprint) }
        fingerprints = known
        for call in waiting where !fits(call) { call.fail(SchemaMismatch()) }
        waiting = waiting.filter(fits)
    }

    private func abandon(_ call: Call, _ error: any Error) {
        call.fail(error)
        guard let number = call.number else { return waiting.removeAll { $0 === call } }
        if running[number] != nil { Frame(.cancel, number).write(to: &output) }
    }

    private func beginCalls() {
        while running.count < credit, context?.channel.isWritable == true, let call = waiting.popFirst() {
            let number = start(call)
            if let envelope = envelope(beginningWith: call) {
                Frame(.envelope, number, envelope.payload).write(to: &output)
            } else {
                Frame(call.kind, number, call.head.encoded(before: call.input)).write(to: &output)
            }
        }
    }

    @discardableResult
    private func start(_ call: Call) -> UInt64 {
        lastCall += 1
        call.number = lastCall
        running[lastCall] = call
        return lastCall
    }

    /// Packs `first` and queued calls of the same method into one envelope, up to the in-flight and size limits.
    ///
    /// - Returns: nil if no other call can join `first`.
    private func envelope(beginningWith first: Call) -> FrameEnvelope? {
        func matches(_ call: Call) -> Bool { call.mayShareFrame && call.head.method == first.head.method }
        guard first.mayShareFrame, running.count < credit, waiting.contains(where: matches)
        else { return nil }
        var envelope = FrameEnvelope(of: first.head.method, limit: maxEnvelopeBytes)
        guard envelope.add(first.head, first.input) else { return nil }
        for call in waiting where matches(call) {
            guard running.count < credit, envelope.add(call.head, call.input) else { break }
            start(call)
        }
        guard lastCall != first.number else { return nil }
        waiting.removeAll { $0.number != nil }
        return envelope
    }

    private func flush() {
        guard let context else { return }
        beginCalls()
        if running.isEmpty, newCallError.withLock({ $0 != nil }) { return context.close(promise: nil) }
        guard output.readableBytes > 0 else { return }
        context.writeAndFlush(wrapOutboundOut(exchange(&output, with: ByteBuffer())), promise: nil)
    }

    // MARK: Responses

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        parser.append(unwrapInboundIn(data))
        do throws(Problem) {
            while let item = try parser.next() {
                switch item {
                case .frame(let frame): try receive(frame)
                case .tooLong(let kind, let number):
                    guard let call = kind == .value ? running[number] : running.removeValue(forKey: number) else {
                        throw .badGateway("A frame exceeds \(settings.maxMessageBytes) bytes.")
                    }
                    abandon(call, WireFailure.tooLong(address, limit: settings.maxMessageBytes))
                }
            }
            flush()
        } catch {
            end(ErrorText.describe(error))
        }
    }

    /// Handles a frame from the server. If this throws, the connection is closed.
    private func receive(_ frame: Frame) throws(Problem) {
        switch frame.kind {
        case .hello:
            var payload: ByteBuffer = frame.payload
            guard let (envelopeBytes, _) = payload.readMultipleIntegers(as: (UInt32, UInt8).self) else {
                throw .badRequest("The server's hello frame is too short.")
            }
            credit = frame.call
            maxEnvelopeBytes = min(Int(envelopeBytes), FrameEnvelope.maxBytes)
            learnFingerprints(from: &payload)
            connected.send()
            greeting?.cancel()
        case .value, .credit:
            guard let call = running[frame.call], call.kind == .open else { return }
            if call.stream == nil {
                call.stream = FrameStream(frame.call, isByName: call.fingerprint == nil) { [inbox = inbox!] in
                    inbox.post(.frame($0))
                }
                call.waiter.answer(.success(ByteBuffer()))
            }
            try call.stream?.receive(frame)
        case .result:
            let call = running.removeValue(forKey: frame.call)
            call?.waiter.answer(.success(frame.payload))
            call?.stream?.end(throwing: nil)
        case .failure:
            guard frame.call != 0 else { throw frame.problem }
            guard let call = running.removeValue(forKey: frame.call) else { return }
            call.fail(call.kind == .call ? frame.problem : frame.problem.received)
        case .goAway:
            let failure = WireFailure.notSent("\(address) is closing the connection.", policy: "connection")
            reject(failure)
            for number in running.keys where number > frame.call { running.removeValue(forKey: number)?.fail(failure) }
        case .call, .open, .envelope, .end, .cancel: throw .badGateway("A server cannot send \(frame.kind).")
        }
    }
}
