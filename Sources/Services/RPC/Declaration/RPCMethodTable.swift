/// The method handlers of a set of services, keyed by full method name, such as "Arith.Multiply".
struct RPCMethodTable: Sendable {
    private let handlers: [String: RPCHandler]

    init(_ services: [RPCService]) {
        handlers = Dictionary(services.flatMap(\.handlers).map { ($0.signature.name, $0) }) { first, _ in first }
    }

    /// The hash of each method's name and its input and output schemas, in ascending order.
    var fingerprints: [UInt64] { handlers.map { $1.fingerprint.combined(with: $0) }.sorted() }

    subscript(name: String) -> RPCHandler? { handlers[name] }

    /// - Throws: 501 for an unknown method (a 404 would look like a "not found" from the method's handler). Throws 400
    ///   for a streaming call (`withStreams`) of a unary method, or a unary call of a streaming method.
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
