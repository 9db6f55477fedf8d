import Foundation
import HTTPTypes
import Testing

@testable import ApusTesting
@testable import shop

/// The shop in an exploration, as a client sees it.
struct SimulatedShop: Sendable {
    struct Account: Sendable {
        let id: String
        let token: String
    }

    /// With a second between them, the attempts outlast a takeover after a paused process.
    private static let maxAttempts: Int = 120

    let app: ExploredApp

    var data: URL { app.world.dataDirectory }

    /// Sends a request to the public port, and again until the response is not 502, 503 or 504.
    ///
    /// - Throws: the `Problem` of a status from 400 to 499; `AppError` for any other failure.
    @discardableResult
    func post(_ path: String, _ json: String? = nil, key: String? = nil, as account: Account? = nil) async throws
        -> TestResponse
    {
        try await send(.post, path, json, key: key, as: account)
    }

    func get(_ path: String, as account: Account) async throws -> TestResponse {
        try await send(.get, path, nil, key: nil, as: account)
    }

    private func send(_ method: HTTPRequest.Method, _ path: String, _ json: String?, key: String?, as account: Account?)
        async throws -> TestResponse
    {
        var headers = HTTPFields()
        headers[HTTPField.Name("idempotency-key")!] = key
        headers[.authorization] = account.map { "Bearer \($0.token)" }
        var problem: Problem = .internalError()
        for _ in 0..<Self.maxAttempts {
            do {
                let response: TestResponse = try await app.request(method, path, headers: headers, body: json)
                guard response.status >= 400 else { return response }
                problem = response.problem ?? Problem(status: response.status)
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
        let user: UserAPI.UserResponse = try await post("/users", #"{"name": "\#(name)", \#(login)}"#).decode()
        let tokens: Customer.Tokens = try await post("/auth/login", "{\(login)}").decode()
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
