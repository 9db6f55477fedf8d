import ApusApp
import Foundation

/// A booking service. Administrators publish courses, and users book seats, alone or for their organisation.
@main
struct Courses: App {
    static let apiVersion: String = "1.2.0"
    static let components: [any Component.Type] = [
        Accounts.self, Organisations.self, Catalog.self, Bookings.self, Mailer.self,
    ]
    static let commands: [any ParsableCommand.Type] = [AddAdmin.self]
    static let cors: CORSSettings = .init(origins: ["https://courses.example"])
    static let hasMillisecondDates: Bool = true
    static let monitorURL: Secret = .init("MONITOR_URL", isOptional: true)

    /// Staff can also use the school's single sign-on. The prefix keeps their IDs apart from those of the accounts.
    static var login: [LoginProvider] {
        let own: [LoginProvider] = [.sessions(of: Accounts.self), Organisations.keyLogin]
        guard let issuer = ProcessInfo.processInfo.environment["SSO_ISSUER"] else { return own }
        return own + [.oidc(issuer: issuer, audiences: ["courses"], scopeClaims: ["roles"], userPrefix: "sso:")]
    }

    /// Each process sends heartbeats to an outside monitor, which raises an alarm when they stop.
    static func services(_ app: AppContext) throws -> [any AppService] {
        guard let url = try app.optionalSecret(monitorURL) else { return [] }
        let beat = PeriodicWork(name: "the heartbeat", pause: { .seconds(60) }, time: app.time, logger: app.logger) {
            try await app.http.send("POST", url.reveal())
        }
        return [beat]
    }
}

/// The input of a method whose path names a course or a booking.
struct ByID: Codable { let id: UUID }
/// The query of a list.
struct Listing: Codable { let cursor: String?, limit: Int? }
