import ApusApp

@main
struct Tickets: App {
    static let components: [any Component.Type] = [Seats.self, Bookings.self, Mailer.self]
}
