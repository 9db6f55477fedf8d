import Foundation
import NIOCore
import NIOPosix
import NIOSSL

/// The client's side of SMTP (RFC 5321) for one mail, with STARTTLS (RFC 3207) and AUTH (RFC 4954).
struct SMTPSession {
    struct Server: Sendable {
        let host: String
        let port: Int
        let hello: String
        let requiresTLS: Bool
        let tls: TLSConfiguration
        let login: (user: String, password: String)?
    }

    private typealias Failure = Integration.Failure
    private typealias Input = AsyncThrowingStream<ByteBuffer, any Error>

    private final class Reader: ChannelInboundHandler, Sendable {
        typealias InboundIn = ByteBuffer

        let input: Input.Continuation

        init(_ input: Input.Continuation) { self.input = input }

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            if case .dropped = input.yield(unwrapInboundIn(data)) { input.finish(throwing: SMTPSession.tooLong) }
        }

        func channelInactive(context: ChannelHandlerContext) { input.finish() }
        func errorCaught(context: ChannelHandlerContext, error: any Error) { input.finish(throwing: error) }
    }

    private static let maxReplyBytes = 16_384
    private static let tooLong = Failure(description: "the mail server's reply has more than \(maxReplyBytes) bytes")
    /// Where TLS begins at once (RFC 8314).
    private static let implicitTLSPort = 465

    private let server: Server
    private let channel: any Channel
    private var input: Input.Iterator
    private var unread: [UInt8] = []

    /// - Parameter mail: with CRLF between its lines, none of which begins with a dot.
    static func send(_ mail: String, from: String, to: [String], through server: Server) async throws {
        let (input, continuation) = Input.makeStream(bufferingPolicy: .bufferingOldest(256))
        let channel = try await ClientBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .channelInitializer { $0.pipeline.addHandler(Reader(continuation)) }
            .connect(host: server.host, port: server.port).get()
        defer { channel.close(promise: nil) }
        var session = SMTPSession(server: server, channel: channel, input: input.makeAsyncIterator())
        try await session.open()
        try await session.ask("MAIL FROM:<\(from)>", "the sender")
        // One mailbox that is gone must not keep the alert from the others.
        var refusals: [Failure] = []
        for address in to {
            do { try await session.ask("RCPT TO:<\(address)>", address) } catch let refusal as Failure
                where refusal.isFinal
            { refusals.append(refusal) }
        }
        if refusals.count == to.count, let refusal = refusals.first { throw refusal }
        try await session.ask("DATA", "the mail", expecting: 3)
        try await session.ask(mail + "\r\n.", "the mail")
        channel.writeAndFlush(ByteBuffer(string: "QUIT\r\n"), promise: nil)
    }

    private mutating func open() async throws {
        var isEncrypted = server.port == Self.implicitTLSPort
        if isEncrypted { try await encrypt() }
        try await ask(nil, "the connection")
        var extensions = try await ask("EHLO \(server.hello)", "EHLO")
        if server.requiresTLS, !isEncrypted {
            guard extensions.contains("STARTTLS") else {
                throw Failure(description: "the mail server offers no STARTTLS; see require_tls", isFinal: true)
            }
            try await ask("STARTTLS", "STARTTLS")
            // What came before the handshake could be from anybody.
            guard unread.isEmpty else { throw Failure(description: "the mail server sent data before the handshake") }
            try await encrypt()
            (extensions, isEncrypted) = (try await ask("EHLO \(server.hello)", "EHLO"), true)
        }
        guard let (user, password) = server.login else { return }
        guard isEncrypted || ["localhost", "127.0.0.1", "::1"].contains(server.host) else {
            throw Failure(
                description: "a password is not sent to another machine without TLS; see require_tls", isFinal: true)
        }
        if extensions.contains(where: { $0.hasPrefix("AUTH") && $0.contains("PLAIN") }) {
            try await ask("AUTH PLAIN " + "\0\(user)\0\(password)".base64, "the login")
        } else {
            try await ask("AUTH LOGIN", "the login", expecting: 3)
            try await ask(user.base64, "the login", expecting: 3)
            try await ask(password.base64, "the login")
        }
    }

    private func encrypt() async throws {
        let context = try NIOSSLContext(configuration: server.tls)
        let name = (try? SocketAddress(ipAddress: server.host, port: 0)) == nil ? server.host : nil
        try await channel.eventLoop.submit { [channel] in
            try channel.pipeline.syncOperations.addHandler(
                NIOSSLClientHandler(context: context, serverHostname: name), position: .first)
        }.get()
    }

    /// - Returns: the lines of the reply, without their code, in capitals.
    @discardableResult
    private mutating func ask(_ command: String?, _ subject: String, expecting digit: Int = 2) async throws -> [String]
    {
        if let command { channel.writeAndFlush(ByteBuffer(string: command + "\r\n"), promise: nil) }
        var (lines, size) = ([String](), 0)
        while true {
            guard size + unread.count <= Self.maxReplyBytes else { throw Self.tooLong }
            guard let end = unread.firstIndex(of: 0x0A) else {
                guard let more = try await input.next(isolation: #isolation) else {
                    throw Failure(description: "the mail server closed the connection")
                }
                unread += more.readableBytesView
                continue
            }
            let line = String(decoding: unread[..<end].filter { $0 != 0x0D }, as: UTF8.self)
            unread.removeFirst(end + 1)
            size += end + 1
            lines.append(line.dropFirst(4).uppercased())
            if line.dropFirst(3).first == "-" { continue }
            guard line.first?.wholeNumberValue != digit else { return lines }
            throw Failure(
                description: "the mail server refused \(subject): \(String(line.prefix(200)).singleLine)",
                isFinal: line.first == "5")
        }
    }
}
