import ApusApp
import ApusObservability
import Metrics

/// Mails the buyers about their orders and their accounts.
struct Mailer: Component {
    static let name: String = "mail"
    static let sendsMail: Bool = true
    static let migrations: [SQLMigration] = BackgroundTables.migrations + [unsentMails, ReleasedMails.migration]
    static let subscriptions: [any AnyEvent] = [OrderEvent.event]
    static let callPolicy: ResiliencePolicy.Configuration = .calls

    /// The attempts last five days, as RFC 5321 advises in 4.5.4.1.
    static let retry: RetryPolicy = RetryPolicy(maxAttempts: 1_450, baseDelay: .seconds(2), maxDelay: .seconds(300))
    /// A server may hold its response for ten minutes, and then deliver the mail.
    static let timeout: Duration = .seconds(720)
    /// Takes the ID of an order. The limit leaves half of the connections of a process to password resets.
    static let mailOrder: JobKind<String> = JobKind("mail-order", retry: retry, timeout: timeout, maxConcurrent: 8)
    static let erase: JobKind<MailRPC.Account> = JobKind("erase-mails", timeout: .seconds(3_600), maxConcurrent: 1)

    /// It has events instead of mails, so that no address is stored here.
    private static let unsentMails: SQLMigration = SQLMigration(
        "1 unsent mails",
        statements: [
            """
            CREATE TABLE unsent_mails (
                order_id TEXT NOT NULL, kind TEXT NOT NULL, event TEXT NOT NULL, PRIMARY KEY (order_id, kind))
            """
        ])
    private static let maxBatchSize: Int = 512
    /// The age from which a failing mail raises the alert `MailDelayed`.
    private static let maxDelayMilliseconds: Int64 = 900_000

    static func build(_ app: ComponentContext) throws {
        let service: MailService = try MailService(app)
        let files: MailFiles? = app.mail.files
        if files?.isInUse == true {
            // Writing a file twice does no harm, so the events need neither an inbox nor a job.
            app.onMessages(OrderEvent.event, maxBatchSize: maxBatchSize) { try await service.handle($0) }
        } else {
            app.on(OrderEvent.event) { event, sql in
                try sql.execute(
                    """
                    INSERT INTO unsent_mails (order_id, kind, event)
                    VALUES (\(event.orderID), \(event.kind.rawValue), \(json: event)) ON CONFLICT DO NOTHING
                    """)
                try app.enqueue(mailOrder, event.orderID, key: event.orderID, in: sql)
            }
        }
        app.job(mailOrder) { orderID, _ in try await sendMails(of: orderID, with: service, in: app) }

        // The caller's job retries, so that the link of a password reset is never stored.
        app.serve(MailRPC.send) { request in
            try await service.send(request)
            return NoContent()
        }
        app.serve(MailRPC.forget) { account in
            service.forget(account.userID)
            try await app.database.transaction { sql in
                try ReleasedMails.erase(account, in: sql)
                try app.enqueue(erase, account, in: sql)
            }
            return NoContent()
        }
        app.job(erase) { account, _ in
            try await files?.remove { message in
                ShopMail.userID(in: message).map { $0 == account.userID } ?? ShopMail.isOld(message, of: account)
            }
        }
        if let files, let retention = try app.dependency(ShopSettings.dependency).retention {
            // With ten scans in the lifetime of a file, the cost for each file is constant.
            app.every(max(retention / 10, .seconds(1)), "remove-old-mails") {
                try await files.remove(olderThan: retention)
            }
        }
        ReleasedMails.declare(in: app)
    }

    /// Sends the mails of an order one after the other, so that a retry does not change their order.
    private static func sendMails(of orderID: String, with service: MailService, in app: ComponentContext) async throws
    {
        struct Row: Decodable {
            let event: OrderEvent
        }
        // This sorts them as placed, confirmed, cancelled.
        let unsent: SQLQuery = "SELECT event FROM unsent_mails WHERE order_id = \(orderID) ORDER BY kind DESC"
        for event in try await app.database.query(unsent, as: Row.self).map(\.event) {
            do {
                if let error = try await service.send([event])[event.id] { throw error }
            } catch {
                if app.clock.milliseconds - maxDelayMilliseconds > event.time { reportDelay() }
                throw error
            }
            try await app.database.execute(
                "DELETE FROM unsent_mails WHERE order_id = \(orderID) AND kind = \(event.kind.rawValue)")
        }
    }

    /// Counts a failed attempt of a mail that is late.
    static func reportDelay() {
        ApusObservability.current?.describe(
            "shop_mail_delayed_total", as: .counter, "Failed attempts of mails that have waited for over 15 minutes.")
        Counter(label: "shop_mail_delayed_total").increment()
    }
}
