/// The method handlers of a set of services, keyed by full method name, such as "Arith.Multiply".
struct RPCMethodTable: Sendable {
    private let handlers: [String: RPCHandler]

    init(_ services: [RPCService]) {
        handlers = Dictionary(services.flatMap(\.handlers).map { ($0.signature.name, $0) }) { first, _ in first }
    }

    /// One hash per method, sorted in ascending order. Each covers the method's name and its input and output schemas.
    var fingerprints: [UInt64] { handlers.map { $1.fingerprint.combined(with: $0) }.sorted() }

    subscript(name: String) -> RPCHandler? { handlers[name] }

    /// - Throws: 400 if `withStreams` is set for a unary method, or is not set for a streaming method. 501 for an
    ///   unknown method, because a 404 would look like a "not found" from the method's handler.
    func find(_ name: String, withStreams: Bool) throws(Problem) -> RPCHandler {
        guard let handler = handlers[name] else {
            throw Problem(
                status: 501, detail: "Unknown method \"\(name.prefix(200))\".", extensions: ["field": "method"])
        }
        guard (handler.signature.streaming != .none) == withStreams else {
            throw .badRequest("\(name) \(withStreams ? "has no" : "has") streams.", field: "method")
        }
        return handler
    }
}
