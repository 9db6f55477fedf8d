import ApusPrimitives
import ApusRPC
import ApusResilience
import ApusSiteHealth
import Logging
import NIOCore
import NIOPosix

/// The answering side of links: frames, with keys for each connection.
struct LinkListener: Sendable {
    private struct Session {
        var cipher: LinkCipher?
        var numbers = ReplayWindow()
    }

    /// A process keeps three, and a few more while the link is slow.
    static let maxConnections = 2048
    /// So that strangers cannot fill the places of the sites.
    private static let handshakeTimeout = TimeAmount.seconds(10)

    let door: DoorID
    let key: SiteKey
    let logger: Logger
    /// Takes the name and the input of a method.
    let answer: @Sendable (String, [UInt8]) async throws -> [UInt8]

    /// Serves until the task is cancelled, then closes all connections.
    ///
    /// - Throws: `SiteError` `.cannotListen`.
    func run(at address: SiteAddress) async throws {
        // Nil when no more are admitted.
        let open = Locked<[ObjectIdentifier: any Channel]?>([:])
        let server: any Channel
        do {
            server = try await ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
                .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
                .childChannelOption(.tcpOption(.tcp_nodelay), value: 1)
                .childChannelInitializer { channel in
                    channel.eventLoop.makeCompletedFuture { try admit(channel, among: open) }
                }
                .bind(host: address.host, port: address.port).get()
        } catch {
            throw SiteError(.cannotListen, "the site \(door.site) cannot listen on \(address): \(error)")
        }
        await withTaskCancellationHandler {
            try? await server.closeFuture.get()
        } onCancel: {
            server.close(promise: nil)
        }
        for channel in (open.withLock { exchange(&$0, with: nil) } ?? [:]).values { try? await channel.close() }
    }

    private func admit(_ channel: any Channel, among open: Locked<[ObjectIdentifier: any Channel]?>) throws {
        let id = ObjectIdentifier(channel)
        let isAdmitted = open.withLock { open in
            guard let count = open?.count, count < Self.maxConnections else { return false }
            open?[id] = channel
            return true
        }
        guard isAdmitted else { return channel.close(promise: nil) }
        let session = Locked(Session())
        let check = channel.eventLoop.scheduleTask(in: Self.handshakeTimeout) {
            if session.withLock({ $0.cipher == nil }) { channel.close(promise: nil) }
        }
        channel.closeFuture.whenComplete { _ in
            check.cancel()
            open.withLock { $0?[id] = nil }
        }
        let service = RPCService(LinkMessage.service) { service in
            service.on(LinkMessage.open) { try shakeHands($0, session) }
            service.on(LinkMessage.call) { try await call($0, session) }
        }
        try FrameServer([service], logger: logger).serve(channel)
    }

    private func shakeHands(_ greeting: [UInt8], _ session: Locked<Session>) throws -> [UInt8] {
        let handshake = LinkCipher.Handshake(key)
        guard let cipher = handshake.finish(greeting, asCaller: false) else {
            throw Problem(status: 401, detail: "The caller has another key.")
        }
        try session.withLock { session in
            guard session.cipher == nil else { throw Problem.badRequest("The link is open already.") }
            session.cipher = cipher
        }
        return try handshake.greeting + cipher.seal(LinkMessage.encode(door), number: 0)
    }

    private func call(_ request: [UInt8], _ session: Locked<Session>) async throws -> [UInt8] {
        var reader = ByteReader(request)
        guard let cipher = session.withLock({ $0.cipher }), let number = try? reader.read(UInt64.self),
            let message = cipher.open(request.suffix(reader.remaining), number: number),
            session.withLock({ $0.numbers.admit(number) })
        else { throw Problem(status: 401, detail: "The call is forged or repeated.") }
        reader = ByteReader(message)
        let method = try reader.readString()
        let result: [UInt8]
        do {
            result = LinkMessage.answer(try await answer(method, Array(message.suffix(reader.remaining))))
        } catch {
            result = try LinkMessage.answer(problem(of: error, thrownBy: method))
        }
        return try cipher.seal(result, number: number)
    }

    private func problem(of error: any Error, thrownBy method: String) -> Problem {
        if let problem = error as? Problem { return problem }
        if (error as? ResilienceError)?.code == .deadlineExceeded {
            return .timeout("The deadline passed at the site \(door.site).")
        }
        if !Task.isCancelled {
            logger.error("a handler failed", metadata: ["method": "\(method)", "error": "\(error)"])
        }
        return .internalError()
    }
}
