import NIOCore

/// The methods of a server by name.
struct NetRPCMethods: Sendable {
    private let methods: RPCMethodTable
    private let services: Set<String>

    init(_ services: [RPCService]) {
        methods = RPCMethodTable(services)
        self.services = Set(services.map(\.name))
    }

    /// - Throws: `NetRPCError` in Go's words for a method that is not there; also for one with streams, which net/rpc does not know.
    func find(_ name: String) throws(NetRPCError) -> @Sendable (any RPCPayload) async throws -> ByteBuffer {
        guard let method = methods[name] else {
            // By scalars: stepping backward through the characters of a row of flags takes quadratic time.
            let service = name.unicodeScalars.lastIndex(of: ".").map { String(name[..<$0]) }
            throw .missing(name, hasService: service.map(services.contains) ?? false)
        }
        guard case .unary(let body) = method.body else {
            throw NetRPCError("rpc: \(name) streams, which net/rpc cannot do")
        }
        return body
    }
}
