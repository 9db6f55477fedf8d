import ApusPrimitives

/// The response of a test's mail server to one recipient.
public enum MailResponse: Sendable {
    /// The recipient gets the mail.
    case accepted
    /// The server cannot be reached, so `send` throws 503, and an enqueued mail is retried.
    case unavailable
    /// The server asks for a later attempt, so `send` throws 502, and an enqueued mail is retried.
    case deferred
    /// The address does not exist, so `send` throws 422, and the run of an enqueued mail fails.
    case rejected
}

extension Fake {
    /// Returns a fake that decides each attempt of `app.mail`, for each recipient. Without one, all mails are accepted.
    ///
    /// - Parameter respond: gets the recipient's address without its name.
    public static func mail(_ respond: @escaping @Sendable (Mail, _ recipient: String) async -> MailResponse) -> Fake {
        Fake(mailResponder: TestMailServer.Responder(respond: respond))
    }
}

extension TestApp {
    /// The mails that have been accepted for a recipient, in order, and each Message-ID only once.
    ///
    /// Enqueued mails are here after `settled`.
    public var mails: [Mail] { harness.script.mailServer.mails() }

    /// Returns the mails that have been accepted for an address without a name, also as a copy.
    public func mails(to address: String) -> [Mail] { harness.script.mailServer.mails(to: address) }
}

extension ExploredApp {
    /// The mails that have been accepted for a recipient, in order, and each Message-ID only once.
    public var mails: [Mail] { world.mailServer.mails() }

    /// Returns the mails that have been accepted for an address without a name, also as a copy.
    public func mails(to address: String) -> [Mail] { world.mailServer.mails(to: address) }
}

/// Stands in for the SMTP server in a test or an exploration, and survives the crashes of the components.
final class TestMailServer: Sendable {
    struct Responder: Sendable {
        let respond: @Sendable (Mail, String) async -> MailResponse
    }

    private let responder: Locked<Responder> = Locked(Responder { _, _ in .accepted })
    private let accepted: Locked<[(id: String, recipient: String, mail: Mail)]> = Locked([])

    init(_ fakes: [Fake] = []) { use(fakes) }

    /// The replacement of the real transport.
    var fake: Fake {
        MailTransport.dependency.faked(
            MailTransport { [self] mail in
                try await Fake.call("the mail server", with: mail.mail) { [self] in await receive(mail) }
            })
    }

    func use(_ fakes: [Fake]) {
        if let new = fakes.compactMap(\.mailResponder).last { responder.withLock { $0 = new } }
    }

    func mails(to address: String? = nil) -> [Mail] {
        let address: String? = address.map(OutgoingMail.envelopeForm)
        var seen: Set<String> = []
        return accepted.withLock { $0 }.filter {
            (address ?? $0.recipient) == $0.recipient && seen.insert($0.id).inserted
        }
        .map(\.mail)
    }

    private func receive(_ mail: OutgoingMail) async -> [String: MailTransport.Failure] {
        let responder: Responder = responder.withLock { $0 }
        var failures: [String: MailTransport.Failure] = [:]
        for recipient in mail.recipients {
            switch await responder.respond(mail.mail, recipient) {
            case .accepted: accepted.withLock { $0.append((mail.id, recipient, mail.mail)) }
            case .unavailable: failures[recipient] = .init(.outage, reason: "the mail server is unavailable")
            case .deferred: failures[recipient] = .init(.temporary, reason: "the mail server deferred the recipient")
            case .rejected: failures[recipient] = .init(.permanent, reason: "the mail server rejected the recipient")
            }
        }
        return failures
    }
}
