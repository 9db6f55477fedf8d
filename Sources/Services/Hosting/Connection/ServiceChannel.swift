import ApusHTTP
import ApusObservability
import ApusRPC
import HTTPTypes
import Hummingbird
import HummingbirdCore
import Logging
import NIOCore

/// Sets up and serves the connections of a service.
///
/// A request for an RPC method goes straight from its connection to its handler once it has fully arrived. It is then
/// called direct. Hummingbird's own handlers, and bodies that are still arriving or too large to write at once, need
/// Hummingbird's request loop (`HTTP1Channel`).
final class ServiceChannel: ServerChildChannel {
    /// The unit that Hummingbird serves: a whole HTTP/1.1 connection, or one HTTP/2 stream.
    struct Conversation: Sendable {
        let parts: HTTP1Channel.Value
        let control: ConnectionControl

        /// Wraps `channel` in an `NIOAsyncChannel`, which adds the pipeline's last handlers. Call it on the event loop.
        init(on channel: any Channel, control: ConnectionControl) throws {
            self.control = control
            parts = try NIOAsyncChannel(
                wrappingChannelSynchronously: channel, configuration: .init(isOutboundHalfClosureEnabled: true))
            // NIO traps if `parts` is freed before the channel closes, so retain `parts` until then. It could be freed
            // early if a stopping server drops a connection that it has just accepted.
            channel.closeFuture.whenComplete { [parts] _ in withExtendedLifetime(parts) {} }
        }
    }

    struct Value: ServerChildChannelValue {
        let channel: any Channel
        let conversations: AsyncStream<Conversation>
        let peer: MutualPeer?
    }

    /// How many HTTP/2 streams per connection may wait for their handler to start. Streams over this limit are reset.
    private static let maxWaiting = 1024

    let responder: ServiceResponder
    let tls: TLSFront?
    let workers: RequestWorkers = RequestWorkers()
    /// Whether a request that bypasses Hummingbird may start its handler on the event loop instead of the thread pool.
    let startsOnEventLoop: Bool
    /// Responds first, if this host has the plaintext connections of a private port.
    private let operators: OperatorRoutes?
    private let connections: OpenConnections
    private let logger: Logger

    init(responder: ServiceResponder, tls: TLSFront?, connections: OpenConnections, logger: Logger) {
        self.responder = responder
        self.tls = tls
        let settings: HostSettings = responder.settings.current
        startsOnEventLoop = settings.requestsOnEventLoop
        operators = settings.servesOperators ? settings.privatePort?.operators : nil
        self.connections = connections
        self.logger = logger
    }

    var scheme: String { tls == nil ? "http" : "https" }

    var limits: RequestGate.Limits { RequestGate.Limits(responder.settings.current) }

    /// Returns whether a request that has fully arrived can bypass Hummingbird's request loop.
    func allowsDirect(_ arrival: RequestArrival, onEventLoop: Bool) -> Bool {
        // The route of an operator's request is that of another host.
        operators == nil && (onEventLoop || !arrival.match.route.needsRequestLoop)
    }

    func setup(channel: any Channel, logger _: Logger) -> EventLoopFuture<Value> {
        connections.add(channel)
        let (conversations, queue) = AsyncStream<Conversation>.makeStream(
            bufferingPolicy: .bufferingOldest(Self.maxWaiting))
        channel.closeFuture.whenComplete { _ in queue.finish() }
        return channel.eventLoop.makeCompletedFuture {
            let timeout = responder.settings.current.readTimeout
            try tls?.install(in: channel)
            let peer = try responder.mesh?.tls.accept(channel)
            let chooser = ProtocolChooser(isTLS: tls != nil, timeout: timeout, logger: logger) { channel, choice in
                let pipeline = channel.pipeline.syncOperations
                if choice.isHTTP2 {
                    return try pipeline.addHandler(
                        StreamGate(service: self, channel: channel, peer: peer, queue: queue))
                }
                let gate = RequestGate(service: self, channel: channel, peer: peer, queue: queue)
                try pipeline.addHandler(gate)
                // The conversation waits for a handler that has started on the event loop.
                if self.startsOnEventLoop { try gate.beginConversation(on: channel) }
            }
            try channel.pipeline.syncOperations.addHandler(chooser)
            return Value(channel: channel, conversations: conversations, peer: peer)
        }
    }

    func handle(value: Value, logger: Logger) async {
        await withDiscardingTaskGroup { group in
            for await conversation in value.conversations {
                group.addTask { await self.serve(conversation, value.peer) }
            }
        }
    }

    private func serve(_ conversation: Conversation, _ peer: MutualPeer?) async {
        let control = conversation.control
        let loop = HTTP1Channel { [self] request, writer, channel in
            switch control.takeHandover() {
            case .handle(let arrival):
                let response: Response = await respond(to: request, arrival, on: channel, control: control, peer: peer)
                try await Self.write(response, to: writer, on: channel)
            case .write(let response): try await Self.write(response, to: writer, on: channel)
            case nil: preconditionFailure("a connection hands each request over before it passes the head on")
            }
        }
        await loop.handle(value: conversation.parts, logger: logger)
        guard let task = control.directTask else { return }
        await withTaskCancellationHandler {
            await task.value
        } onCancel: {
            task.cancel()
        }
    }

    /// Serves direct requests until `workers` is stopped.
    func runWorkers() async {
        await workers.run { [self] request in request.complete(with: await reply(to: request)) }
    }

    func reply(to direct: DirectRequest) async -> DirectReply {
        let request = Request(head: direct.head, body: RequestBody(buffer: direct.body))
        return await DirectReply(
            respond(to: request, direct.arrival, on: direct.channel, control: direct.control, peer: direct.peer))
    }

    private func respond(
        to request: Request, _ arrival: RequestArrival, on channel: any Channel, control: ConnectionControl,
        peer: MutualPeer?
    ) async -> Response {
        var logger = logger
        logger[metadataKey: LiveSettings.requestIDKey] = .stringConvertible(RequestID())
        if let response = await operators?.response(to: request, on: channel, control: control, logger: logger) {
            return response
        }
        return await withLogger(logger) { logger in
            await responder.respond(
                to: request, arrival, from: ApplicationRequestContextSource(channel: channel, logger: logger),
                control: control, peer: peer)
        }
    }

    @concurrent
    private static func write(_ response: Response, to writer: consuming ResponseWriter, on channel: any Channel)
        async throws
    {
        try await writer.write(response: response.head, body: PacedWriter.body(of: response, on: channel))
    }

    /// Counts and logs a request that is rejected before it has a handler, and returns its response.
    func rejection(_ problem: Problem) -> (head: HTTPResponse, body: ByteBuffer) {
        let problem: Problem = rejected(problem)
        let body: ErrorFormat.Body = responder.errors.format.encoded(problem, for: nil)
        return (problem.response(with: body).head, ByteBuffer(bytes: body.bytes))
    }

    /// Counts and logs a request that was rejected outside a handler.
    ///
    /// - Returns: the problem, with the trace ID under which it was logged.
    @discardableResult
    func rejected(_ problem: Problem) -> Problem {
        let trace = TraceContext.root()
        responder.metrics.rejected(status: problem.status)
        TraceContext.$current.withValue(trace) {
            logger.debug(
                "request rejected before it reached a handler",
                metadata: ["status": .stringConvertible(problem.status), "detail": "\(problem.detail ?? "")"])
        }
        var problem = problem
        problem.instance = "urn:trace:\(trace.traceID)"
        return problem
    }
}
