import ApusTesting
import Testing

@testable import ApusSecurity

struct PasswordOverloadTests {
    private struct Site: App {
        static let components: [any Component.Type] = [Flooded.self]
    }

    private struct Flooded: Component {
        static let logIn = RPCMethod<NoContent, NoContent>("Flooded.LogIn", rest: "POST /login")

        static func build(_ app: ComponentContext) {
            app.expose(logIn, to: .anyone) { _ in throw PasswordHasher.Overloaded() }
        }
    }

    @Test func `a login that the password hasher rejects is asked to retry`() async throws {
        try await Site.test { app in
            let response = try await app.request(.post, "/login")
            #expect(response.status == 503 && response.headers[.retryAfter] == "1", "\(response.text)")
        }
    }
}
