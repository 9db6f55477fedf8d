import ApusCoordination
import ApusKV
import ApusPrimitives
import ApusSecurity
import HTTPTypes
import ServiceLifecycle

/// The token that the console sends to a component's private port. Only those can read it who may read the control plane.
struct OperatorToken: Sendable {
    private static let field: HTTPField.Name = HTTPField.Name(RunAPI.tokenHeader)!

    let store: any CoordinationStore
    let key: Bytes
    let logger: Logger

    /// Returns a service that creates the token, and again for a store that was restored from a backup.
    ///
    /// It has no lease, so that the console misses a component whose instances are all gone.
    func announcement(of subject: String) -> any Service {
        PeriodicWork(name: "announcing \(subject) to the console", pause: { .seconds(60) }, logger: logger) {
            _ = try await value()
        }
    }

    /// Returns the token, which it creates if there is none.
    func value() async throws -> String {
        if let stored = try await store.get(key) { return stored.value.text }
        _ = try await store.putIfAbsent(key, Bytes(Secrets.newToken()))
        return try await store.get(key)?.value.text ?? ""
    }

    /// Decodes the body of a request that has the token.
    ///
    /// - Throws: `Problem` 403 without it.
    func input<Input: Decodable & Sendable>(of request: Request, _ context: ServiceContext) async throws -> Input {
        let given: String = request.headers[Self.field] ?? ""
        // Comparing digests keeps the timing independent of the token.
        guard !given.isEmpty, let token = try await store.get(key)?.value.text,
            Secrets.digest(given) == Secrets.digest(token)
        else { throw Problem.forbidden("Send the value of \(key.text) in the header \(RunAPI.tokenHeader).") }
        return try await request.decode(as: Input.self, context: context)
    }
}
