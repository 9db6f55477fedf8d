public import NIOCore

/// A named set of methods, whose messages are raw bytes or swift-protobuf types.
///
///     let greeter = GRPCService("hello.Greeter") { service in
///         service.unary("SayHello") { (request: HelloRequest, _) in
///             HelloReply.with { $0.message = "Hello, \(request.name)!" }
///         }
///     }
public struct GRPCService: Sendable {
    enum Handler: Sendable {
        case onLoop(@Sendable (ByteBuffer, GRPCLoopCall) throws -> ByteBuffer)
        case deferred(@Sendable (ByteBuffer, GRPCRequestHead, GRPCAnswer) -> Void)
        case unary(@Sendable (ByteBuffer, GRPCServerCall) async throws -> ByteBuffer)
        case stream(
            @Sendable (GRPCMessages<ByteBuffer>, GRPCMessageWriter<ByteBuffer>, GRPCServerCall) async throws -> Void)
    }

    struct Method: Sendable {
        let name: String
        let handler: Handler
    }

    /// The full name, such as "hello.Greeter".
    public let name: String
    /// The methods in the order in which they were added. If two have the same name, the later one is used.
    private(set) var methods: [Method] = []

    public init(_ name: String, _ build: (inout GRPCService) -> Void) {
        self.name = name
        build(&self)
    }

    public var methodNames: [String] { methods.map(\.name) }

    /// Adds a unary method that responds synchronously on the event loop. This is the fastest form, for handlers that
    /// neither wait nor compute for long.
    public mutating func onLoop(
        raw method: String, _ handler: @escaping @Sendable (ByteBuffer, GRPCLoopCall) throws -> ByteBuffer
    ) {
        methods.append(Method(name: method, handler: .onLoop(handler)))
    }

    /// Adds a unary method with a callback-style handler, for which no task is created. The handler runs on the event
    /// loop and must not block. It can respond later, from any thread, through the `GRPCAnswer` that it receives. The
    /// handler is not notified if the call is cancelled.
    public mutating func deferred(
        raw method: String, _ handler: @escaping @Sendable (ByteBuffer, GRPCRequestHead, GRPCAnswer) -> Void
    ) {
        methods.append(Method(name: method, handler: .deferred(handler)))
    }

    /// Adds a unary method.
    public mutating func unary(
        raw method: String, _ handler: @escaping @Sendable (ByteBuffer, GRPCServerCall) async throws -> ByteBuffer
    ) {
        methods.append(Method(name: method, handler: .unary(handler)))
    }

    /// Adds a bidirectional streaming method. The call ends with OK when the handler returns.
    public mutating func stream(
        raw method: String,
        _ handler:
            @escaping @Sendable (GRPCMessages<ByteBuffer>, GRPCMessageWriter<ByteBuffer>, GRPCServerCall) async throws
            -> Void
    ) {
        methods.append(Method(name: method, handler: .stream(handler)))
    }
}
