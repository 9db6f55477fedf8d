import ApusChannels
package import ApusHTTP
import ApusNet
import ApusObservability
import ApusPrimitives
package import ApusRPC
package import Logging
import NIOCore
import ServiceLifecycle

/// Serves a broker to `RemoteBroker`s over the frame protocol.
///
/// Without a `certificate`, it listens only on the loopback, and admits only its own Unix user. Clients prove that with
/// the secret in `~/.local/state/apus/broker.secret`, which the server creates; `XDG_STATE_HOME` moves that file.
package struct BrokerServer: Service {
    private struct Member {
        let consumer: any MessageConsumer
        let lock = Semaphore(permits: 1)
        let last = Locked((count: 0, answer: [UInt8]()))

        func receive(after received: Int) async throws -> [UInt8] {
            try await lock.withPermit {
                if let lost = last.withLock({ $0.count > received ? $0.answer : nil }) { return lost }
                let response = try await consumer.receive().packed
                last.withLock { $0 = ($0.count + 1, response) }
                return response
            }
        }
    }

    private let broker: any ReplayableBroker
    private let address: (host: String, port: Int)
    private let logger: Logger
    private let members = Locked([Int: Member]())
    private let bound = Signal<Int>()
    /// The certificate that callers must have; nil requires the secret of the Unix user instead.
    package var certificate: SharedCertificate?

    /// - Parameter port: 0 picks a free port.
    package init(
        _ broker: any ReplayableBroker, host: String = "127.0.0.1", port: Int = RemoteBroker.defaultPort,
        logger: Logger = Logger(label: "apus.messages")
    ) {
        (self.broker, address, self.logger) = (broker, (host, port), logger.lateBound)
    }

    /// The bound port. Reading it waits until `run` is listening.
    package var port: Int { get async throws { try await bound.value } }

    /// - Throws: the error of binding the port; without a `certificate`, `MessagingError` if the address is not on the
    ///   loopback, or if the user's secret cannot be read or created.
    package func run() async throws {
        do {
            guard certificate != nil || SocketAddress.isLoopback(address.host) else {
                throw MessagingError(.invalid, "a broker on \(address.host) needs a certificate")
            }
            let server: FrameServer = frameServer(requiring: certificate == nil ? try BrokerSecret().forServer() : nil)
            try await cancelWhenGracefulShutdown {
                try await server.run(host: address.host, port: address.port) { bound.send($0.port ?? 0) }
            }
        } catch {
            bound.fail(error)
            if !(error is CancellationError) { throw error }
        }
    }

    /// The server of the connections, for a process that accepts them by itself instead of calling `run`.
    package var frameServer: FrameServer { frameServer(requiring: nil) }

    private func frameServer(requiring secret: InstallationSecret?) -> FrameServer {
        var settings = BrokerCalls.settings
        settings.certificate = certificate
        settings.prepareChannel = { _ = try secret?.accept($0) }
        return FrameServer([service], settings: settings, logger: logger)
    }

    private var service: RPCService {
        RPCService("Broker") { service in
            func on<Input, Output>(
                _ method: RPCMethod<Input, Output>, _ handler: @escaping @Sendable (Input) async throws -> Output
            ) {
                service.on(method) { input in try await BrokerCalls.mappingErrors { try await handler(input) } }
            }
            func command<Input>(
                _ method: RPCMethod<Input, NoContent>, _ handler: @escaping @Sendable (Input) async throws -> Void
            ) {
                on(method) {
                    try await handler($0)
                    return NoContent()
                }
            }
            command(BrokerCalls.declareTopic) { try await broker.declare(Topic(packed: $0)) }
            command(BrokerCalls.declareGroup) { try await broker.declare(ConsumerGroup(packed: $0)) }
            command(BrokerCalls.seek) { try await broker.seek(.init(packed: $0.group), to: .init(packed: $0.argument)) }
            command(BrokerCalls.settle) {
                try await member($0.member).consumer.settle(
                    [Delivery.Tag](packed: $0.tags), Verdict(packed: $0.verdict))
            }
            on(BrokerCalls.publish) {
                try await broker.publish([Message](packed: $0.messages), to: $0.topic, options: $0.options)
            }
            on(BrokerCalls.peek) {
                try await broker.peek(.init(packed: $0.group), limit: Int(packed: $0.argument)).packed
            }
            on(BrokerCalls.topics) { _ in try await broker.topics() }
            on(BrokerCalls.receive) { try await member($0.member).receive(after: $0.received) }
            service.on(BrokerCalls.join) { requests, answers in
                for try await request in requests {
                    try await BrokerCalls.mappingErrors { try await join(request, answers) }
                }
            }
        }
    }

    private func join(_ request: BrokerCalls.OnGroup, _ answers: RPCSender<Int>) async throws {
        try await broker.withConsumer(of: .init(packed: request.group), credit: Int(packed: request.argument)) {
            consumer in
            let number = Int.random(in: 1 ... .max)
            members.withLock { $0[number] = Member(consumer: consumer) }
            defer { members.withLock { $0[number] = nil } }
            try await answers.send(number)
            // Holds the membership until the call is cancelled.
            try await Signal<Void>().value
        }
    }

    private func member(_ number: Int) throws -> Member {
        guard let member = members.withLock({ $0[number] }) else {
            throw MessagingError(.unavailable, "the consumer has left its group")
        }
        return member
    }
}
