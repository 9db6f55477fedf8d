import ApusApp
import Foundation

/// Confirms each payment, and sends a reminder a day before the course.
struct Mailer: Component {
    static let sendsMail: Bool = true
    static let migrations: [SQLMigration] = BackgroundTables.migrations
    static let subscriptions: [any AnyEvent] = [Bookings.changed]

    static func build(_ app: ComponentContext) {
        app.on(Bookings.changed) { booking, sql in
            let key: String = "reminder \(booking.id)"
            if booking.status == .cancelled { try app.mail.cancel(key: key, in: sql) }
            // A token of the single sign-on may have no address.
            guard booking.status == .paid, Mail.isAddress(booking.email) else { return }
            let confirmation = Mail(to: booking.email, subject: "Booked", text: "You have a seat in \(booking.title).")
            try app.mail.enqueue(confirmation, in: sql)
            let delay: Duration = .seconds(booking.startsAt.timeIntervalSince(app.clock.date) - 86_400)
            let reminder = Mail(to: booking.email, subject: "Reminder", text: "\(booking.title) begins soon.")
            try app.mail.enqueue(reminder, key: key, delay: delay, in: sql)
        }
    }
}
