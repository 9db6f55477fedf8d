/// The unverified credentials of the current task. Incoming and outgoing tokens are separate cases, so that a handler
/// does not forward a received token by accident.
enum CallCredentials: Sendable {
    /// The token for the calls that the task makes.
    case outgoing(BearerToken)
    /// The `Authorization` fields of the call that the task handles.
    case incoming([String])

    @TaskLocal static var current: CallCredentials?

    static var outgoingToken: BearerToken? {
        if case .outgoing(let token)? = current { token } else { nil }
    }

    static var incomingFields: [String] {
        if case .incoming(let fields)? = current { fields } else { [] }
    }

    @inline(__always)
    static func receiving<Value>(_ fields: [String], _ body: () async throws -> Value) async rethrows -> Value {
        guard !fields.isEmpty else { return try await body() }
        return try await $current.withValue(.incoming(fields)) { try await body() }
    }
}
