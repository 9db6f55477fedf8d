import NIOCore

struct NetRPCMethods: Sendable {
    private let methods: RPCMethodTable
    private let services: Set<String>

    init(_ services: [RPCService]) {
        methods = RPCMethodTable(services)
        self.services = Set(services.map(\.name))
    }

    /// - Throws: `NetRPCError` for a streaming method, and for an unknown method (with the message of Go's net/rpc).
    func find(_ name: String) throws(NetRPCError) -> @Sendable (any RPCPayload) async throws -> ByteBuffer {
        guard let method = methods[name] else {
            // Search `unicodeScalars`: a backward search by `Character` takes quadratic time on a run of flag emoji.
            let service = name.unicodeScalars.lastIndex(of: ".").map { String(name[..<$0]) }
            throw .missing(name, hasService: service.map(services.contains) ?? false)
        }
        guard case .unary(let body) = method.body else {
            throw NetRPCError("rpc: \(name) streams, which net/rpc cannot do")
        }
        return body
    }
}
