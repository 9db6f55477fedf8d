import ApusChannels
import ApusMail
import ApusPrimitives
import ApusRuntime
import Foundation

/// Carries one attempt of a mail: to the SMTP server, into a file during development, or to the server of a test.
package struct MailTransport: Sendable {
    /// The reason why a recipient has not got a mail.
    package struct Failure: Sendable {
        let failureClass: FailureClass
        /// It does not contain the recipient's address, because logs outlive accounts.
        let reason: String

        package init(_ failureClass: FailureClass, reason: String) {
            self.failureClass = failureClass
            self.reason = reason
        }
    }

    package static let dependency: Dependency<Self> = Dependency("apus.mail") { app in
        let settings = try MailVariables(app.variables, secrets: app.environment.secrets)
        let files = try MailFiles(at: settings.directory, isInUse: settings.server == nil)
        var transport: Self =
            settings.server.map { smtp($0, sender: settings.sender, clock: app.clock) }
            ?? writing(to: files, settings, clock: app.clock, logger: app.logger)
        transport.files = files
        return transport
    }
    /// The connections of a process. Further mails wait for one.
    static let maxConnections: Int = 16
    /// A firewall may drop an idle connection silently, and the next mail would then wait for a timeout.
    private static let maxIdleSeconds: Int64 = 30
    private static let maxLoggedScalars: Int = 4_000

    /// Returns the failures by address. All other recipients have been accepted.
    let send: @Sendable (OutgoingMail) async throws -> [String: Failure]

    /// Sends many mails at less cost than `send`, if the transport can. It throws unless all are accepted.
    private(set) var sendAll: (@Sendable ([OutgoingMail]) async throws -> Void)?
    /// Nil in a test.
    private(set) var files: MailFiles?

    package init(send: @escaping @Sendable (OutgoingMail) async throws -> [String: Failure]) { self.send = send }

    private static func smtp(_ server: SMTPSettings, sender: MailAddress, clock: WallClock) -> Self {
        let permits = Semaphore(permits: maxConnections)
        // A client keeps one connection open, so each concurrent mail takes a client of its own.
        let idle: Locked<[(client: SMTPClient, expiry: Int64)]> = Locked([])
        return Self { mail in
            try await permits.withPermit {
                let now: Int64 = clock.seconds
                let reused: SMTPClient? = idle.withLock { clients in
                    clients.removeAll { $0.expiry < now }
                    return clients.popLast()?.client
                }
                let client: SMTPClient = reused ?? SMTPClient(server)
                defer { idle.withLock { $0.append((client, now + maxIdleSeconds)) } }
                let from: MailAddress = mail.from ?? sender
                let message: [UInt8] = mail.bytes(from: from, unixSeconds: now)
                let errors: [String: SMTPError] = await client.send(message, from: from, to: mail.envelope)
                if !errors.isEmpty { try Task.checkCancellation() }
                return errors.mapValues { failure(for: $0, hiding: mail.recipients) }
            }
        }
    }

    private static func failure(for error: SMTPError, hiding recipients: [String]) -> Failure {
        // One address may be the end of another.
        let longestFirst: [String] = recipients.sorted { $0.utf8.count > $1.utf8.count }
        let reason: String = longestFirst.reduce(error.description) {
            $0.replacingOccurrences(of: $1, with: "the recipient", options: .caseInsensitive)
        }
        return Failure(error.affectsAllMail ? .outage : error.isPermanent ? .permanent : .temporary, reason: reason)
    }

    private static func writing(to files: MailFiles, _ settings: MailVariables, clock: WallClock, logger: Logger)
        -> Self
    {
        if !settings.isQuiet {
            logger.notice("mails are written to \(files.directory.path) and not sent, because SMTP_URL is not set")
        }
        let write: @Sendable ([OutgoingMail]) async throws -> Void = { mails in
            let now: Int64 = clock.seconds
            try await files.write(mails.map { ($0.id, $0.bytes(from: $0.from ?? settings.sender, unixSeconds: now)) })
            for mail in mails where !settings.isQuiet { log(mail, in: files, to: logger) }
        }
        var transport = Self { mail in
            try await write([mail])
            return [:]
        }
        transport.sendAll = write
        return transport
    }

    /// The encoding of the file breaks long links, so the log has the text too.
    private static func log(_ mail: OutgoingMail, in files: MailFiles, to logger: Logger) {
        let text: String = mail.mail.text.isEmpty ? mail.mail.html ?? "" : mail.mail.text
        logger.notice(
            "a mail was written to a file",
            metadata: [
                "file": "\(files.path(of: mail.id))", "to": "\(mail.recipients.joined(separator: ", "))",
                "subject": "\(String(mail.mail.subject.unicodeScalars.prefix(maxLoggedScalars)))",
                "text": "\(String(text.unicodeScalars.prefix(maxLoggedScalars)))",
            ])
    }
}
