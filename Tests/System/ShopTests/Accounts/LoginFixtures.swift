import ApusCoordination
import ApusPrimitives
import ApusSecurity
import ApusTesting
import HTTPTypes
import Testing

@testable import ApusApp
@testable import ApusCluster
@testable import shop

extension SessionSettings {
    /// The names of the shop's tokens, with the default lifetimes.
    static var shop: SessionSettings { Auth.login.issuer!.sessions!.settings }
}

extension LoginVerifier {
    /// Returns the token check of a shop's process, whose `Auth` responds with `keys`.
    static func ofShop(
        store: any CoordinationStore, clock: WallClock, time: TimeSource = .continuous,
        publicURL: String = "http://localhost", keys: @escaping @Sendable () async throws -> JSONWebKeySet
    ) throws -> LoginVerifier {
        let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
        var environment = ComponentEnvironment(
            instance: ComponentInstance("test"), components: [], database: nil, store: store, logger: logger)
        environment.transport = PeerStub().on(SessionIssuer.keysMethod) { _ in try AuthStore.document(await keys()) }
        environment.clock = clock
        environment.time = time
        environment.dependencies = DependencyValues([
            ClusterContext.dependency.key: ClusterContext(port: HostSettings(), origin: publicURL)
        ])
        return try LoginVerifier([Auth.login], in: environment)
    }
}

extension TestApp {
    /// Creates the account `NAME@example.org` with the password "correct horse", and returns its ID.
    func createAccount(_ name: String = "ada") async throws -> String {
        // A password hash of the default cost would take longer than the rest of the test.
        try await set(UserTunable.scryptLog2N, to: 10)
        try await set(UserTunable.scryptP, to: 1)
        let body = #"{"name": "\#(name)", "email": "\#(name)@example.org", "password": "correct horse"}"#
        return try await request(.post, "/users", body: body).decode(UserAPI.UserResponse.self).id
    }

    /// Is like `createAccount`, for an account with the merchant's role.
    func createMerchantAccount(_ name: String = "ada") async throws -> String {
        let id = try await createAccount(name)
        _ = try await UserStore(database: database(of: Users.self)).update(id) { $0.setMerchant(true, now: 1) }
        return id
    }

    func beginSession(_ name: String = "ada", password: String = "correct horse") async throws -> SessionTokens {
        let body = #"{"email": "\#(name)@example.org", "password": "\#(password)"}"#
        return try await request(.post, "/auth/login", body: body).decode()
    }
}

extension SessionTokens {
    var bearer: HTTPFields { [.authorization: "Bearer \(accessToken)"] }
}
