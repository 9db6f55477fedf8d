/// The handlers of some services, by the full name of their methods.
struct RPCMethodTable: Sendable {
    private let handlers: [String: RPCHandler]

    init(_ services: [RPCService]) {
        handlers = Dictionary(services.flatMap(\.handlers).map { ($0.signature.name, $0) }) { first, _ in first }
    }

    /// One hash for each method and its schemas, in ascending order.
    var fingerprints: [UInt64] { handlers.map { $1.fingerprint.combined(with: $0) }.sorted() }

    subscript(name: String) -> RPCHandler? { handlers[name] }

    /// - Throws: 501 for an unknown method, because a caller would mistake 404 for the method's response; 400 if
    ///   `withStreams` differs from whether the method streams.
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
