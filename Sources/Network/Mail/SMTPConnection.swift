import ApusPrimitives
import NIOCore
import NIOPosix
import NIOSSL

/// One connection to a mail server, with STARTTLS (RFC 3207) and AUTH (RFC 4954). Releasing it closes it.
final class SMTPConnection {
    private typealias Input = AsyncThrowingStream<ByteBuffer, any Error>

    private final class Reader: ChannelInboundHandler, Sendable {
        typealias InboundIn = ByteBuffer

        let input: Input.Continuation

        init(_ input: Input.Continuation) { self.input = input }

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            if case .dropped = input.yield(unwrapInboundIn(data)) { input.finish(throwing: SMTPConnection.tooLong) }
        }

        func channelInactive(context: ChannelHandlerContext) { input.finish() }

        func errorCaught(context: ChannelHandlerContext, error: any Error) {
            guard case NIOSSLError.handshakeFailed = error else { return input.finish(throwing: error) }
            input.finish(
                throwing: SMTPError(
                    "the TLS handshake with the mail server failed; check the port and the trusted CA: \(ErrorText.reason(error))"
                ))
        }
    }

    private static let maxResponseBytes: Int = 16_384
    private static let tooLong: SMTPError = SMTPError(
        "the mail server's response has more than \(maxResponseBytes) bytes")

    private let settings: SMTPSettings
    /// Only the input is awaited, so that cancellation also interrupts connecting.
    private let channel: EventLoopFuture<any Channel>
    private let input: (stream: Input, continuation: Input.Continuation) = Input.makeStream(
        bufferingPolicy: .bufferingOldest(256))
    private var unread: [UInt8] = []
    /// The lines of the response to `EHLO`, in uppercase.
    private(set) var extensions: [String] = []

    init(_ settings: SMTPSettings) throws {
        self.settings = settings
        let continuation: Input.Continuation = input.continuation
        let context: NIOSSLContext? = settings.usesImplicitTLS ? try NIOSSLContext(configuration: settings.tls) : nil
        channel = ClientBootstrap(group: MultiThreadedEventLoopGroup.singleton).channelInitializer { channel in
            channel.eventLoop.makeCompletedFuture {
                try channel.pipeline.syncOperations.addHandler(Reader(continuation))
                if let context {
                    try SMTPConnection.encrypt(
                        channel, with: context, host: settings.serverName ?? settings.address.host)
                }
            }
        }.connect(host: settings.address.host, port: settings.address.port)
        channel.whenFailure {
            continuation.finish(throwing: SMTPError("cannot connect to the mail server \(settings): \($0)"))
        }
    }

    deinit {
        channel.whenSuccess { channel in
            channel.writeAndFlush(ByteBuffer(string: "QUIT\r\n"), promise: nil)
            channel.close(promise: nil)
        }
    }

    /// Reads the greeting, starts TLS and logs in.
    func open(senderDomain: String) async throws {
        let name: String = settings.hello.isEmpty ? senderDomain : settings.hello
        try await exchange([], about: "the connection")
        try await greet(as: name)
        var isEncrypted: Bool = settings.usesImplicitTLS
        if !isEncrypted, settings.startTLS != .off, extensions.contains("STARTTLS") {
            try await command("STARTTLS", about: "STARTTLS")
            // Bytes from before the handshake are not authenticated.
            guard unread.isEmpty else { throw SMTPError("the mail server sent data before the TLS handshake") }
            let context: NIOSSLContext = try NIOSSLContext(configuration: settings.tls)
            try await channel.flatMapThrowing { [host = settings.serverName ?? settings.address.host] in
                try SMTPConnection.encrypt($0, with: context, host: host)
            }.get()
            try await greet(as: name)
            isEncrypted = true
        }
        guard isEncrypted || settings.startTLS != .required else {
            throw SMTPError("the mail server offers no STARTTLS; see \(settings.tlsSetting)")
        }
        guard let (user, password) = settings.login else { return }
        guard isEncrypted || settings.allowsPlaintextLogin else {
            throw SMTPError("a password is not sent to another host without TLS; see \(settings.tlsSetting)")
        }
        try await logIn(user, password)
    }

    @discardableResult
    func command(_ line: String, about subject: String, expecting digit: Int = 2, hiding secrets: [String] = [])
        async throws -> [String]
    {
        try await exchange(Array(line.utf8) + "\r\n".utf8, about: subject, expecting: digit, hiding: secrets)
    }

    /// Adds a recipient to the transaction. No other command can fail permanently.
    func addRecipient(_ address: String) async throws {
        try await exchange(
            Array("RCPT TO:<\(address)>\r\n".utf8), about: address, isPermanent: SMTPError.concernsRecipient)
    }

    /// Sends a message with dot-stuffing. A bare CR or LF becomes CRLF, so that no server sees an early end.
    func transfer(_ message: [UInt8]) async throws {
        try await command("DATA", about: "the mail", expecting: 3)
        var output: [UInt8] = []
        var previous: UInt8 = .lineFeed
        for byte in message {
            defer { previous = byte }
            switch byte {
            case .lineFeed where previous == .carriageReturn: break
            case .lineFeed, .carriageReturn: output += "\r\n".utf8
            case UInt8(ascii: ".") where previous == .lineFeed || previous == .carriageReturn: output += "..".utf8
            default: output.append(byte)
            }
        }
        if output.last != .lineFeed { output += "\r\n".utf8 }
        try await exchange(
            output + ".\r\n".utf8, about: "the mail", within: max(settings.timeout, settings.finalDotTimeout))
    }

    private func greet(as name: String) async throws {
        extensions = try await command("EHLO \(name.line(maxScalars: 255))", about: "EHLO").map {
            $0.uppercased()
        }
    }

    private func logIn(_ user: String, _ password: String) async throws {
        let plain: String = MIME.base64("\0\(user)\0\(password)")
        // A server may quote a command that it rejects.
        let secrets: [String] = [plain, MIME.base64(password), password].filter { !$0.isEmpty }
        if extensions.contains(where: { $0.hasPrefix("AUTH") && $0.split(separator: " ").contains("PLAIN") }) {
            try await command("AUTH PLAIN \(plain)", about: "the login", hiding: secrets)
        } else {
            try await command("AUTH LOGIN", about: "the login", expecting: 3)
            try await command(MIME.base64(user), about: "the login", expecting: 3)
            try await command(MIME.base64(password), about: "the login", hiding: secrets)
        }
    }

    private static func encrypt(_ channel: any Channel, with context: NIOSSLContext, host: String) throws {
        let name: String? = IPAddress(droppingZone: host) == nil ? host : nil
        try channel.pipeline.syncOperations.addHandler(
            NIOSSLClientHandler(context: context, serverHostname: name), position: .first)
    }

    /// Sends the bytes and returns the lines of the response without their status, whose first digit must be `digit`.
    ///
    /// - Parameter isPermanent: classifies the text of a 5xx response.
    @discardableResult
    private func exchange(
        _ bytes: [UInt8], about subject: String, expecting digit: Int = 2, hiding secrets: [String] = [],
        within limit: Duration? = nil, isPermanent: (String) -> Bool = { _ in false }
    ) async throws -> [String] {
        let timeout: Duration = limit ?? settings.timeout
        try Task.checkCancellation()
        if !bytes.isEmpty { channel.whenSuccess { $0.writeAndFlush(ByteBuffer(bytes: bytes), promise: nil) } }
        let timer: Scheduled<Void> = channel.eventLoop.scheduleTask(in: TimeAmount(timeout)) { [input] in
            input.continuation.finish(
                throwing: SMTPError(
                    "the mail server did not respond to \(subject) within \(DurationText.rounded(timeout))"))
        }
        defer { timer.cancel() }
        var chunks: Input.Iterator = input.stream.makeAsyncIterator()
        var lines: [String] = []
        var size: Int = 0
        while true {
            guard size + unread.count <= Self.maxResponseBytes else { throw Self.tooLong }
            guard let end = unread.firstIndex(of: .lineFeed) else {
                guard let chunk = try await chunks.next(isolation: #isolation) else {
                    throw SMTPError("the mail server closed the connection")
                }
                unread += chunk.readableBytesView
                continue
            }
            let line: String = String(decoding: unread[..<end].filter { $0 != .carriageReturn }, as: UTF8.self)
            unread.removeFirst(end + 1)
            size += end + 1
            guard let status = Int(line.prefix(3)) else { throw SMTPError("the server's response is not SMTP") }
            lines.append(String(line.dropFirst(4)))
            if line.dropFirst(3).first == "-" { continue }
            if status / 100 == digit { return lines }
            let text: String = secrets.reduce(lines.joined(separator: " ")) { $0.replacing($1, with: "***") }
            throw SMTPError(
                "the mail server rejected \(subject): \(status) \(text.line(maxScalars: 500))",
                isPermanent: status / 100 == 5 && isPermanent(text), status: status)
        }
    }
}
