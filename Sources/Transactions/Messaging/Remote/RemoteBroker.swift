import ApusChannels
public import ApusHTTP
import ApusPrimitives
import ApusRPC
import NIOCore
public import ServiceLifecycle

/// The broker of a `BrokerServer` in another process. It connects when it is used, and again after a failure.
public struct RemoteBroker: ReplayableBroker, Service {
    public static let defaultPort = 4550

    private let host: String
    private let port: Int
    private let window: PublishWindow
    private let connection = Locked<(client: FrameClient?, isClosed: Bool)>((nil, false))
    /// The certificate of a server that requires one, such as the file of `apus broker --cert`. Without one, the
    /// server must be on the loopback, and run as the same Unix user.
    public var certificate: SharedCertificate?
    /// The TLS for an event log behind the private port of an application.
    package var peerTLS: PeerTLS?

    /// - Parameter maxPendingBytes: the limit for messages that wait for the server's response.
    public init(host: String = "127.0.0.1", port: Int = defaultPort, maxPendingBytes: Int = 8 << 20) {
        (self.host, self.port, window) = (host, port, PublishWindow(maxPendingBytes: maxPendingBytes))
    }

    /// Closes the connection at a graceful shutdown.
    public func run() async {
        try? await gracefulShutdown()
        await close()
    }

    /// Closes the connection. Later calls throw `closed`.
    public func close() async {
        await connection.withLock { exchange(&$0, with: (nil, true)).client }?.close()
    }

    public func declare(_ topic: Topic) async throws {
        try topic.validate()
        _ = try await call(BrokerCalls.declareTopic, topic.packed)
    }

    public func declare(_ group: ConsumerGroup) async throws {
        try group.validate()
        _ = try await call(BrokerCalls.declareGroup, group.packed)
    }

    @discardableResult
    public func publish(_ messages: [Message], to topic: String, options: PublishOptions) async throws -> PublishReceipt
    {
        try await messages.tracingPublish(to: topic) { try await send($0, to: topic, options) }
    }

    private func send(_ messages: [Message], to topic: String, _ options: PublishOptions) async throws -> PublishReceipt
    {
        let leave = try await window.enter(bytes: MessageLimits.check(messages), options.whenBusy)
        defer { leave() }
        return try await call(BrokerCalls.publish, .init(topic: topic, messages: messages.packed, options: options))
    }

    public func withConsumer<Value: Sendable>(
        of group: ConsumerGroup, credit: Int, _ body: (any MessageConsumer) async throws -> Value
    ) async throws -> Value {
        let outcome: Result<Value, any Error> = try await translating {
            try await client().call(BrokerCalls.join) {
                try await $0.send(.init(group: group.packed, argument: credit.packed))
            } receiving: { numbers in
                for try await number in numbers {
                    // Wrapped, so that a `Problem` thrown by `body` is not translated into a broker error.
                    do { return .success(try await body(Consumer(broker: self, member: number))) } catch {
                        return .failure(error)
                    }
                }
                throw Problem.badGateway("It did not admit the consumer.")
            }
        }
        return try outcome.get()
    }

    public func peek(_ group: ConsumerGroup, limit: Int) async throws -> [Delivery] {
        try await [Delivery](packed: call(BrokerCalls.peek, .init(group: group.packed, argument: limit.packed)))
    }

    public func seek(_ group: ConsumerGroup, to start: ReplayStart) async throws {
        _ = try await call(BrokerCalls.seek, .init(group: group.packed, argument: start.packed))
    }

    public func topics() async throws -> [TopicStatus] {
        try await call(BrokerCalls.topics, NoContent())
    }

    private struct Consumer: MessageConsumer {
        let broker: RemoteBroker
        let member: Int
        let lock = Semaphore(permits: 1)
        let received = Locked(0)

        func receive() async throws -> [Delivery] {
            try await lock.withPermit {
                let response = try await broker.call(
                    BrokerCalls.receive, .init(member: member, received: received.withLock { $0 }))
                received.withLock { $0 += 1 }
                return try [Delivery](packed: response)
            }
        }

        func settle(_ tags: [Delivery.Tag], _ verdict: Verdict) async throws {
            _ = try await broker.call(
                BrokerCalls.settle, .init(member: member, tags: tags.packed, verdict: verdict.packed))
        }
    }

    private var usesUserSecret: Bool { certificate == nil && peerTLS == nil && SocketAddress.isLoopback(host) }

    private func client() throws -> FrameClient {
        try connection.withLock { connection in
            if connection.isClosed { throw MessagingError.closed }
            if let client = connection.client, client.takesCalls { return client }
            var settings = BrokerCalls.settings
            settings.certificate = certificate
            settings.peerTLS = usesUserSecret ? try BrokerSecret().forClient(of: "\(host):\(port)") : peerTLS
            let client = FrameClient(host: host, port: port, settings: settings)
            connection.client = client
            return client
        }
    }

    private func call<Input, Output>(_ method: RPCMethod<Input, Output>, _ input: Input) async throws -> Output {
        try await translating { try await client().call(method, input) }
    }

    private func translating<Value>(_ body: () async throws -> Value) async throws -> Value {
        do { return try await body() } catch let problem as Problem {
            try Task.checkCancellation()
            var error = MessagingError(problem, from: "\(host):\(port)")
            if problem.wasNotSent, problem.status == 502, usesUserSecret { error.message += " \(BrokerSecret.advice)" }
            throw error
        }
    }
}
