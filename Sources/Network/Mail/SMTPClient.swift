/// Submits mails to one server (RFC 5321). It connects on demand, and reuses the connection until it is released.
///
/// Concurrent calls use separate connections. Retrying later is the caller's job.
public actor SMTPClient {
    private static let closingStatus: Int = 421

    private let settings: SMTPSettings
    private var idle: SMTPConnection?

    /// Creates a client without connecting.
    public init(_ settings: SMTPSettings) { self.settings = settings }

    /// Sends a message to every recipient that the server accepts, in several transactions if it limits their number.
    ///
    /// - Parameter message: usually `MailMessage.bytes`.
    /// - Returns: the errors of the other recipients, by address. After a timeout, a lost connection or cancellation,
    ///   they may have received the message nevertheless.
    public func send(_ message: [UInt8], from sender: MailAddress, to recipients: [MailAddress]) async -> [String:
        SMTPError]
    {
        var seen: Set<String> = []
        var pending: [String] = recipients.map(\.address).filter { seen.insert($0).inserted }
        var failures: [String: SMTPError] = [:]
        let isASCII: Bool = sender.address.isASCII && pending.allSatisfy(\.isASCII) && message.allSatisfy { $0 < 0x80 }
        while !pending.isEmpty {
            var hasBegun: Bool = false
            do {
                let connection: SMTPConnection = try await begin(from: sender, isASCII: isASCII)
                hasBegun = true
                pending = try await complete(message, to: pending, on: connection, failures: &failures)
            } catch {
                var failure: SMTPError = SMTPError(wrapping: error)
                failure.affectsAllMail = !hasBegun
                return failures.merging(pending.map { ($0, failure) }) { own, _ in own }
            }
        }
        return failures
    }

    private func begin(from sender: MailAddress, isASCII: Bool) async throws -> SMTPConnection {
        let reused: SMTPConnection? = idle.take()
        let connection: SMTPConnection = try reused ?? SMTPConnection(settings)
        do {
            if reused == nil { try await connection.open(senderDomain: sender.domain) }
            try check(sender.address, isRecipient: false, on: connection)
            let parameters: String =
                !isASCII && connection.extensions.contains("SMTPUTF8") ? " BODY=8BITMIME SMTPUTF8" : ""
            try await connection.command(
                "MAIL FROM:<\(sender.address)>\(parameters)", about: "the sender \(sender.address)")
            return connection
        } catch {
            // Servers close idle connections, and limit the mails per connection.
            guard reused != nil, !Task.isCancelled else { throw error }
        }
        return try await begin(from: sender, isASCII: isASCII)
    }

    /// Completes a transaction, and returns the recipients that need another one. They are always fewer than before.
    private func complete(
        _ message: [UInt8], to recipients: [String], on connection: SMTPConnection, failures: inout [String: SMTPError]
    ) async throws -> [String] {
        var hasRecipient: Bool = false
        var excess: [String] = []
        for address in recipients {
            do {
                try check(address, isRecipient: true, on: connection)
                try await connection.addRecipient(address)
                hasRecipient = true
            } catch let error as SMTPError {
                guard error.status != nil || error.isPermanent else { throw error }
                if hasRecipient, error.isRecipientLimit { excess.append(address) } else { failures[address] = error }
                if error.status == Self.closingStatus { return recipients.filter { failures[$0] == nil } }
            }
        }
        if hasRecipient {
            try await connection.transfer(message)
        } else {
            try await connection.command("RSET", about: "RSET")
        }
        idle = connection
        return excess
    }

    private func check(_ address: String, isRecipient: Bool, on connection: SMTPConnection) throws {
        guard address.isASCII || connection.extensions.contains("SMTPUTF8") else {
            throw SMTPError("the mail server does not offer SMTPUTF8, which \(address) needs", isPermanent: isRecipient)
        }
    }
}
