/// An HTTP path that identifies an RPC call. A call has up to two: its REST path, and "/Service/Method". An access rule
/// for either path applies to the call, whichever protocol the call arrives on.
package struct CallPath: Sendable {
    /// A function that throws if the access rules deny a call with these paths.
    package typealias Check = @Sendable ([CallPath]) async throws -> Void

    /// Boxes a `Check`, because optimized Swift 6.3 code crashes if the task-local below holds the closure directly.
    private struct Binding: Sendable {
        let check: Check
    }

    @TaskLocal private static var binding: Binding?

    /// The access check to run before the call's handler; nil unless a gateway's or the mesh's rules apply to the call.
    package static var check: Check? { binding?.check }

    package let method: String
    /// The percent-encoded path.
    package let path: String
    /// True for the REST path of the RPC method, such as "/cart". False for its RPC path, such as "/Cart/Add".
    package let isREST: Bool

    /// Runs a handler with the incoming call's access rules cleared, so that they do not apply to its outgoing calls.
    static func unchecked<Value>(_ body: () async throws -> Value) async rethrows -> Value {
        try await $binding.withValue(nil) { try await GatewayRules.$current.withValue(nil) { try await body() } }
    }

    /// Runs `body` with `check` enforced in addition to the current `CallPath.check`.
    package static func checking<Value>(by check: Check?, _ body: () async throws -> Value) async rethrows -> Value {
        guard let check else { return try await body() }
        let outer = Self.check
        let both: Check = {
            try await outer?($0)
            try await check($0)
        }
        return try await $binding.withValue(Binding(check: both)) { try await body() }
    }
}

extension RPCSignature {
    /// Returns the HTTP paths under which a call of this method is checked against the access rules.
    ///
    /// - Parameter input: supplies the parameters of the REST path; nil if the path has none.
    func paths(for input: (any Encodable)?) -> [CallPath] {
        // Fill in the REST path from `input`, as in "/users/42". If that fails, use the template, "/users/{id}".
        let target = input.flatMap { try? RESTCall.path(of: self, $0) }
        let (rest, name) = (target ?? route.path, "/\(service)/\(method)")
        var paths = [CallPath(method: route.method, path: rest, isREST: true)]
        if rest != name { paths.append(CallPath(method: "POST", path: name, isREST: false)) }
        return paths
    }
}

extension RPCService {
    /// A copy of this service whose methods reject every call that came through a gateway with 403.
    ///
    /// The rules of a sidecar treat them as "/internal/Service/Method".
    package var internalOnly: RPCService {
        replacingBodies { method, body in
            let paths = [CallPath(method: "POST", path: "/internal/\(method.service)/\(method.method)", isREST: false)]
            return switch body {
            case .unary(let body):
                .unary { payload in
                    try GatewayRules.checkCurrent(paths)
                    return try await body(payload)
                }
            case .streaming(let body):
                .streaming { payload in
                    try GatewayRules.checkCurrent(paths)
                    try await body(payload)
                }
            }
        }
    }
}

extension GatewayRules {
    @inline(never)
    fileprivate static func checkCurrent(_ paths: [CallPath]) throws {
        guard let current else { return }
        if current.isFromGateway { throw Problem.forbidden("The gateway does not allow this call.") }
        try current.check(paths)
    }
}
