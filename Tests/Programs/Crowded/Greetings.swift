import ApusApp

/// Has the methods whose allocations are counted. They need a token, and use no database.
struct Greetings: Component {
    private struct Greeting: Codable {
        let id: Int
        let user: String
    }

    private static let greet: RPCMethod<Int, Greeting> = .init("Greetings.Greet", .safe, rest: "GET /greetings/{id}")
    private static let greetLimited: RPCMethod<Int, Greeting> = .init(
        "Greetings.GreetLimited", .safe, rest: "GET /limited/greetings/{id}")

    static func build(_ app: ComponentContext) {
        for method in [greet, greetLimited] {
            app.expose(method, to: .users) { id in Greeting(id: id, user: try Caller.current.user) }
        }
        app.configure(greetLimited, rate: .init(permits: 1_000_000, per: .seconds(1)))
    }
}
