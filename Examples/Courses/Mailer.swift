import ApusApp
import Foundation

struct Mail: Codable { let to: String, text: String }

/// The server that sends mails. It ignores a repetition with the same key.
struct MailRelay: Sendable { let send: @Sendable (Mail, _ key: String) async throws -> Void }

/// Confirms each payment, and sends a reminder a day before the course.
struct Mailer: Component {
    static let migrations: [SQLMigration] = BackgroundTables.migrations
    static let subscriptions: [any AnyEvent] = [Bookings.changed]
    static let relayURL: Secret = .init("MAIL_URL")
    static let secrets: [Secret] = [relayURL]
    static let send: JobKind<Mail> = .init("send", timeout: .seconds(45), maxConcurrent: 4)
    static let relay: Dependency<MailRelay> = .init("relay") { app in
        let url: String = try app.secret(relayURL).reveal()
        return MailRelay { mail, key in
            let status: Int = try await app.http.send("POST", url, headers: ["Idempotency-Key": key], json: mail).status
            guard (200..<300).contains(status) else { throw AppError("the mail relay responded with \(status)") }
        }
    }

    static func build(_ app: ComponentContext) throws {
        let server: MailRelay = try app.dependency(relay)
        app.job(send) { mail, attempt in try await server.send(mail, attempt.idempotencyKey) }
        app.on(Bookings.changed) { booking, sql in
            let key: String = "reminder \(booking.id)"
            if booking.status == .cancelled { try app.cancel(send, key: key, in: sql) }
            guard booking.status == .paid else { return }
            try app.enqueue(send, Mail(to: booking.email, text: "You have a seat in \(booking.title)."), in: sql)
            let delay: Duration = .seconds(booking.startsAt.timeIntervalSince(app.clock.date) - 86_400)
            let reminder = Mail(to: booking.email, text: "\(booking.title) begins soon.")
            try app.enqueue(send, reminder, key: key, delay: delay, in: sql)
        }
    }
}
