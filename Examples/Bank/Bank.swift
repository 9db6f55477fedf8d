import ApusApp
import Foundation

@main
struct Bank: App {
    static var components: [any Component.Type] {
        // Two-phase commit needs PostgreSQL, and the other components run without a server.
        let hasPostgres = ProcessInfo.processInfo.environment["CHECKING_DATABASE_URL"] != nil
        return [Loans.self, Clearing.self, Cards.self] + (hasPostgres ? [Savings.self] : [])
    }
}
