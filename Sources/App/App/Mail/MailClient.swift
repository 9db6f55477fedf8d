import ApusPrimitives

/// Sends the mails of an application, immediately or from a transaction. A component that uses it sets `sendsMail`.
public struct MailClient: Sendable {
    /// The payload of the job. Later versions may add only optional fields.
    fileprivate struct Queued: Codable {
        let mail: Mail
        let id: String
        /// The only recipient of the envelope, once the recipients of a mail have had different outcomes.
        var recipient: String?
    }

    /// The timeout outlasts the ten minutes for which a server may hold its response to a mail that it then delivers. The
    /// limit leaves half of a process's connections to `send`.
    fileprivate static let job: JobKind<Queued> = JobKind(
        "apus.mail", timeout: .seconds(720), maxConcurrent: MailTransport.maxConnections / 2)

    fileprivate let app: AppContext
    /// Nil in a command, a service of the process, or a dependency.
    fileprivate let context: ComponentContext?

    /// The directory of the mails that were not sent to a server; nil in tests, and while the application is only described.
    public var files: MailFiles? {
        // A start has created the transport. Creating it for a description would need the variables, and make a directory.
        let known: (any Sendable)? = app.environment.dependencies.values.withLock { $0[MailTransport.dependency.key] }
        return (known as? MailTransport)?.files
    }

    /// Sends a mail in one attempt, and returns when the server has accepted it for all recipients.
    ///
    /// After an error, some or all recipients may have the mail nevertheless.
    ///
    /// - Parameter id: any text that is unique to this mail, and the same for each attempt, such as a job's
    ///   `idempotencyKey`. It determines the Message-ID. The default is a new one.
    /// - Throws: `Problem` 422 if the mail is invalid or its recipients are rejected for good, 503 if the server is unavailable
    ///   or rejects the login or the sender, and 502 for any other failure; `AppError` without `Component.sendsMail`.
    public func send(_ mail: Mail, id: String? = nil) async throws {
        try checkIsDeclared()
        let failures: [MailTransport.Failure] = try await attempt(OutgoingMail(mail, id: id)).map(\.failure)
        guard !failures.isEmpty else { return }
        // Only the log has the server's response, since clients see the detail of a 4xx problem.
        throw Self.retryableProblem(among: failures)
            ?? Problem(
                "mail-rejected", status: 422, title: "Mail Rejected",
                detail: "The mail server has rejected the address of a recipient.")
    }

    /// Makes one attempt for each mail, like `send(_:id:)`. A server gets them in their order, and files are written together.
    ///
    /// - Returns: the errors of the mails that were not sent, by their IDs.
    /// - Throws: an error that concerns all of the mails, such as a full disk.
    public func send(each mails: [(mail: Mail, id: String)]) async throws -> [String: any Error] {
        try checkIsDeclared()
        let sendAll = try app.dependency(MailTransport.dependency).sendAll
        var failures: [String: any Error] = [:]
        var batch: [OutgoingMail] = []
        for (mail, id) in mails {
            do {
                if sendAll == nil { try await send(mail, id: id) } else { batch.append(try OutgoingMail(mail, id: id)) }
            } catch {
                try Task.checkCancellation()
                failures[id] = error
            }
        }
        if !batch.isEmpty { try await sendAll?(batch) }
        return failures
    }

    /// Enqueues a mail, which is sent at least once if the transaction commits. All attempts have the same Message-ID.
    ///
    /// It is a job of the kind `apus.mail`, so the component needs `BackgroundTables.migrations`.
    ///
    /// - Parameters:
    ///   - mail: at most 256 KiB as JSON.
    ///   - key: lets `cancel` find the mail. It replaces an unsent one with the same key.
    ///   - delay: the time before the first attempt.
    ///   - priority: from -9 to 9. Mails with a higher one go first.
    /// - Throws: `Problem` 422 if the mail is invalid, and otherwise as `ComponentContext.enqueue`.
    public func enqueue(
        _ mail: Mail, key: String? = nil, delay: Duration = .zero, priority: Int = 0, in sql: any SQLConnection
    ) throws {
        let context: ComponentContext = try queueContext()
        let queued = Queued(mail: mail, id: try OutgoingMail(mail, id: nil).id)
        try context.enqueue(Self.job, queued, key: key, delay: delay, priority: priority, in: sql)
    }

    /// Cancels the mail with a key if the transaction commits.
    ///
    /// - Returns: false if there is no such mail, or it has been sent or rejected for any recipient.
    /// - Throws: as `ComponentContext.cancel`.
    @discardableResult
    public func cancel(key: String, in sql: any SQLConnection) throws -> Bool {
        try queueContext().cancel(Self.job, key: key, in: sql)
    }

    fileprivate func deliver(_ queued: Queued, of context: ComponentContext) async throws {
        var mail = try OutgoingMail(queued.mail, id: queued.id)
        if let recipient = queued.recipient { mail.restrict(to: recipient) }
        let failed: [(recipient: String, failure: MailTransport.Failure)] = try await attempt(mail)
        guard let first = failed.first else { return }
        let rejections: Int = failed.count { $0.failure.failureClass == .permanent }
        if failed.count == mail.envelope.count, rejections == 0 || rejections == failed.count {
            if let problem = Self.retryableProblem(among: failed.map(\.failure)) { throw problem }
            throw WorkflowAbort(first.failure.reason)
        }
        // A retry of this job would repeat the mail for those who have it, so each of the others gets a job of its own.
        let rest: [Queued] = failed.map { Queued(mail: queued.mail, id: queued.id, recipient: $0.recipient) }
        try await context.database.transaction { sql in
            for single in rest { try context.enqueue(Self.job, single, in: sql) }
        }
    }

    /// Returns the failures in the order of the recipients.
    private func attempt(_ mail: OutgoingMail) async throws -> [(recipient: String, failure: MailTransport.Failure)] {
        let failures: [String: MailTransport.Failure] = try await app.dependency(MailTransport.dependency).send(mail)
        for reason in Set(failures.values.map(\.reason)).sorted() {
            app.logger.warning("a mail was not sent", metadata: ["mail": "\(mail.id)", "error": "\(reason)"])
        }
        return mail.recipients.compactMap { recipient in failures[recipient].map { (recipient, $0) } }
    }

    private static func retryableProblem(among failures: [MailTransport.Failure]) -> Problem? {
        failures.first { $0.failureClass != .permanent }.map {
            .outside($0.failureClass == .outage ? 503 : 502, "The mail was not sent: \($0.reason).")
        }
    }

    /// Without the declaration, a start could not tell that the server is missing.
    private func checkIsDeclared() throws {
        guard let component = context?.component, !component.sendsMail else { return }
        throw AppError("\(component) uses `app.mail`; add `static let sendsMail = true` to it")
    }

    private func queueContext() throws -> ComponentContext {
        try checkIsDeclared()
        guard let context, let component = context.component else {
            throw AppError("only a component can enqueue a mail; call one of its methods, or use `send`")
        }
        guard component.queuesMail else {
            throw AppError(
                "\(component) enqueues a mail; it needs `BackgroundTables.migrations`, and the `storage` `.standard`")
        }
        return context
    }
}

extension Component {
    static var queuesMail: Bool { sendsMail && hasStandardTables && hasBackgroundTables }
}

extension ComponentContext {
    /// The client for mails. The component must set `sendsMail`.
    public var mail: MailClient { MailClient(app: AppContext(environment), context: self) }

    func declareMailJob() {
        job(MailClient.job) { [self] queued, _ in try await mail.deliver(queued, of: self) }
    }
}

extension AppContext {
    /// The client for mails. It cannot enqueue them, and `send` throws `AppError` if no server is set.
    public var mail: MailClient { MailClient(app: self, context: nil) }
}
