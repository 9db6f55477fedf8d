import ApusApp
import ApusCluster

/// The tutorial's application with `Cluster()`. Its other files are links to those of the example.
@main
struct Tickets: App {
    static let components: [any Component.Type] = [Seats.self, Bookings.self, Mailer.self]
    static let extensions: [any AppExtension] = [Cluster()]
    static let commands: [any ParsableCommand.Type] = [Price.self]
}

struct Price: AppCommand {
    static let configuration: CommandConfiguration = .init(abstract: "Print the price of a seat.")

    func run(_ app: AppContext) async throws {
        let cents: Int = try await app.peer(Seats.self).call(Seats.price, Seat(name: "A1"))
        app.print("A1 costs \(cents).")
    }
}
