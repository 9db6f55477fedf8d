import ApusCoordination
import ApusGateway
import ApusPrimitives
import Foundation
import ServiceLifecycle
import Testing

@testable import ApusTesting
@testable import shop

/// The shop in an exploration, as a client sees it.
///
/// The gateway needs sockets, so this client takes its place: it follows the gateway's routes, and the partition of the buyer.
struct SimulatedShop: Sendable {
    struct Account: Sendable {
        let id: String
        let token: String
    }

    /// With a second between them, the attempts outlast a takeover after a paused process.
    private static let maxAttempts: Int = 120

    let app: ExploredApp
    private let client: ServiceClient

    /// Follows the registry for the rest of the simulation.
    init(in app: ExploredApp) {
        let logger: Logger = Logger(label: "client") { _ in TimelineLogHandler(process: "the client") }
        let directory: ServiceDirectory = ServiceDirectory(store: app.world.store, logger: logger)
        app.world.host.spawn { try? await directory.run() }
        self.app = app
        client = ServiceClient(directory: directory, logger: logger)
    }

    var data: URL { app.world.dataDirectory }

    /// Sends a request as the gateway would, and again until the response is not 502, 503 or 504.
    ///
    /// - Throws: the `Problem` of a status from 400 to 499; `AppError` for any other failure.
    @discardableResult
    func send(_ method: String, _ path: String, _ json: String? = nil, key: String? = nil, as account: Account? = nil)
        async throws -> ServiceResponse
    {
        var request: ServiceRequest = ServiceRequest(method, path, idempotencyKey: key, timeout: .seconds(10))
        request.body = json.map { Array($0.utf8) }
        if json != nil { request.headers.append(("content-type", "application/json")) }
        if let account { request.headers.append(("authorization", "Bearer \(account.token)")) }
        let route = GatewayRoute.shop.first {
            switch $0.match {
            case .exact(let whole): path == whole
            case .prefix(let prefix): path.hasPrefix(prefix)
            }
        }
        let partition: PartitionRoute? = route?.partitionKey == nil ? nil : account.map { .key($0.id) }
        var problem: Problem = .internalError()
        for _ in 0..<Self.maxAttempts {
            do {
                let response: ServiceResponse = try await PartitionRoute.$current.withValue(partition) {
                    // The operator's paths have no route.
                    try await client.send(request, to: route?.service ?? ShopPart.dashboard.rawValue)
                }
                guard let found = response.problem else { return response }
                problem = found
            } catch let error as Problem {
                problem = error
            }
            guard problem.status >= 500 else { throw problem }
            guard (502...504).contains(problem.status) else { break }
            try await Task.sleep(for: .seconds(1))
        }
        throw AppError("\(method) \(path) has failed with \(problem.summary)")
    }

    /// Signs up and logs in.
    func signUp(_ name: String) async throws -> Account {
        let login: String = #""email": "\#(name)@example.com", "password": "\#(Customer.password)""#
        let user: UserAPI.UserResponse = try await send("POST", "/users", #"{"name": "\#(name)", \#(login)}"#).decode()
        let tokens: Customer.Tokens = try await send("POST", "/auth/login", "{\(login)}").decode()
        return Account(id: user.id, token: tokens.access)
    }

    /// Calls `body` with the databases, which must not change meanwhile. A real snapshot would block the simulation's thread.
    func withSnapshot<Value>(_ body: (AuditSnapshot) async throws -> Value) async throws -> Value {
        try await DataLayout.shop.withStoredDatabases(DataSettings(directory: data)) { all, map in
            var databases: [AuditDatabase] = []
            for stored in all { databases.append(try await AuditDatabase(stored, snapshot: stored.database)) }
            return try await body(AuditSnapshot(location: .directory(data), databases: databases, map: map))
        }
    }
}
