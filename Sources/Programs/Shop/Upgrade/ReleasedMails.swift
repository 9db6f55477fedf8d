import ApusApp
import ApusCoordination
import ApusKV
import ApusPrimitives
import ApusRuntime
import Crypto
import Foundation
import ServiceLifecycle

/// Finishes the mails that 0.2.0 and 0.3.0 have queued as files in `mail/outgoing/`, and the erasures that they have begun.
enum ReleasedMails {
    /// The queue within the data directory, or within a backup.
    static let queue: String = "mail/outgoing/"
    static let migration: SQLMigration = SQLMigration(
        "1 table", group: "shop-released-mails",
        statements: ["CREATE TABLE released_mails (id TEXT PRIMARY KEY, user_id TEXT NOT NULL, mail TEXT NOT NULL)"])

    /// Takes the ID of a row.
    private static let job: JobKind<String> = JobKind(
        "mail-released", retry: Mailer.retry, timeout: Mailer.timeout, maxConcurrent: 4)
    private static let batchSize: Int = 256

    /// Moves the queue into the database, before any event is handled. It can be repeated, also by several processes.
    ///
    /// The name of a file is the ID of its event. So the inbox learns of each mail that was sent or queued.
    static func adopt(in process: ProcessContext) async throws {
        guard let database = process.data.databases(of: Mailer.name).first,
            let directory = process.app.mail.files?.directory
        else { return }
        let inbox = Inbox(of: EventSubscription(of: Mailer.name, to: OrderEvent.event.name).group, in: database)
        for part in [".sent", "outgoing"] {
            let source: URL = directory.appending(path: part)
            let names: [String] = try names(in: source).filter { $0.hasSuffix(".eml") }
            for start in stride(from: 0, to: names.count, by: batchSize) {
                var messages: [Message] = []
                for name in names[start...].prefix(batchSize) {
                    let file: URL = source.appending(path: name)
                    let body: [UInt8]? = part == ".sent" ? [] : try json(ofMailIn: file, logger: process.app.logger)
                    if let body { messages.append(Message(id: String(name.dropLast(".eml".count)), body: body)) }
                }
                try await inbox.once(each: messages) { new, sql in
                    for message in new where !message.body.isEmpty { try insert(message, in: sql) }
                }
            }
        }
        // The journals in `.drafts` have copies of mails.
        let journals: [String] = try names(in: directory.appending(path: ".drafts")).filter { $0.hasSuffix(".journal") }
        for name in ["outgoing", ".sent", ".delayed", ".relay.lock"] + journals.map({ ".drafts/\($0)" }) {
            try? FileManager.default.removeItem(at: directory.appending(path: name))
        }
    }

    static func declare(in app: ComponentContext) {
        app.job(job) { id, _ in
            let stored: SQLQuery = "SELECT mail FROM released_mails WHERE id = \(id)"
            guard let json = try await app.database.queryValue(stored, as: String.self) else { return }
            do {
                try await app.mail.send(JSONCoding.decode(Mail.self, from: Array(json.utf8)), id: id)
            } catch {
                if !MailService.isRejection(error) {
                    Mailer.reportDelay()
                    throw error
                }
            }
            try await app.database.execute("DELETE FROM released_mails WHERE id = \(id)")
        }
        // A test has no released data.
        guard let files = app.mail.files else { return }
        let resuming = ClosureService {
            // The control plane or the database may be unavailable at the start.
            try? await cancelWhenGracefulShutdown {
                try await RetryPolicy(maxAttempts: .max).run { _ in
                    .retry
                } body: { _ in
                    try await resumeErasures(in: app)
                    if !files.isInUse { try await enqueueMails(in: app) }
                }
            }
            try? await gracefulShutdown()
        }
        app.run([resuming])
    }

    static func erase(_ account: MailRPC.Account, in sql: any SQLConnection) throws {
        try sql.execute("DELETE FROM released_mails WHERE user_id = \(account.userID)")
    }

    private static func enqueueMails(in app: ComponentContext) async throws {
        let ids: [String] = try await app.database.query("SELECT id FROM released_mails ORDER BY id", as: String.self)
        for start in stride(from: 0, to: ids.count, by: batchSize) {
            try await app.database.transaction { sql in
                for id in ids[start...].prefix(batchSize) {
                    let priority: Int = id.hasSuffix(".reset") ? 2 : id.hasSuffix(".placed") ? 1 : 0
                    try app.enqueue(job, id, key: id, ifExists: .keep, priority: priority, in: sql)
                }
            }
        }
    }

    /// The keys are `shop/mail/erasures/INSTANCE/USER`, and their values the digests of the addresses.
    private static func resumeErasures(in app: ComponentContext) async throws {
        for entry in try await app.store.list(prefix: Bytes("shop/mail/erasures/")).kvs {
            let userID: String = entry.key.text.components(separatedBy: "/").last ?? ""
            let account = MailRPC.Account(userID: userID, addressDigest: entry.value.text)
            try await app.database.transaction { sql in
                try erase(account, in: sql)
                try app.enqueue(Mailer.erase, account, in: sql)
            }
            _ = try await app.store.delete(entry.key)
        }
    }

    private static func insert(_ message: Message, in sql: any SQLConnection) throws {
        let userID: String = try JSONCoding.decode(Mail.self, from: message.body).headers[ShopMail.userHeader] ?? ""
        let json = String(decoding: message.body, as: UTF8.self)
        try sql.execute(
            "INSERT INTO released_mails VALUES (\(message.id), \(userID), \(json)) ON CONFLICT DO NOTHING")
    }

    /// Returns nil for a file that another process has taken, or that a power failure has left incomplete.
    private static func json(ofMailIn file: URL, logger: Logger) throws -> [UInt8]? {
        guard let data = try unlessGone(file, { try Data(contentsOf: file) }) else { return nil }
        let message = String(decoding: data, as: UTF8.self)
        guard !data.contains(0), message.hasSuffix("\r\n"), let gap = message.range(of: "\r\n\r\n"),
            let to = ShopMail.header("To", in: message), let subject = ShopMail.header("Subject", in: message),
            // Quoted-printable differs from percent-encoding only in its escape character and its soft line breaks.
            let text = String(message[gap.upperBound...]).replacing("=\r\n", with: "").replacing("\r\n", with: "\n")
                .replacingOccurrences(of: "%", with: "%25", options: .literal)
                .replacingOccurrences(of: "=", with: "%", options: .literal).removingPercentEncoding
        else {
            logger.error("a queued mail is incomplete, and is not sent", metadata: ["file": "\(file.path)"])
            return nil
        }
        var mail = Mail(to: to, subject: subject, text: text)
        mail.headers[ShopMail.userHeader] = ShopMail.userID(in: message)
        return try JSONCoding.encode(mail)
    }

    private static func names(in directory: URL) throws -> [String] {
        try unlessGone(directory) { try FileManager.default.contentsOfDirectory(atPath: directory.path).sorted() } ?? []
    }

    /// Any other error must end the start, because the queue is deleted afterwards.
    private static func unlessGone<Value>(_ url: URL, _ read: () throws -> Value) throws -> Value? {
        do { return try read() } catch  where !FileManager.default.fileExists(atPath: url.path) { return nil }
    }
}

extension ShopMail {
    /// Returns a value that identifies an address without containing it.
    static func digest(of address: String) -> String {
        Data(SHA256.hash(data: Data(address.utf8))).base64EncodedString()
    }

    /// Returns whether a mail of 0.1.0, which has no user ID, was sent to an account.
    static func isOld(_ message: String, of account: MailRPC.Account) -> Bool {
        let address: Substring? = header("To", in: message)?.split { "<>".contains($0) }.last
        return address.map { digest(of: String($0)) == account.addressDigest } ?? false
    }
}
