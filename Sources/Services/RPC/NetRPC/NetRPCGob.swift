import NIOCore

/// The gob codec of a client or server connection. Each request or response is two gob values: a header and a body.
struct NetRPCGob {
    private let isServer: Bool
    private var input: GobInput
    private var output = GobOutput()
    private var hasDefinedHeader = false
    private var hasDefinedAuthorization: Bool = false
    /// A header whose body has not arrived yet.
    private var header: NetRPCHeader?

    init(isServer: Bool, maxBytes: Int) {
        self.isServer = isServer
        input = GobInput(maxBytes: maxBytes)
    }

    mutating func append(_ bytes: ByteBuffer) { input.append(bytes) }

    /// Returns the next header and its body, or nil if more bytes are needed. An error makes the connection unusable.
    mutating func next() throws(GobMalformed) -> (NetRPCHeader, GobValue)? {
        while let value = try input.next() {
            if let header {
                self.header = nil
                return (header, value)
            }
            header = try NetRPCHeader(value)
        }
        return nil
    }

    /// - Parameter body: the output of `GobWriter`; nil for an error response.
    mutating func write(_ header: NetRPCHeader, _ body: ByteBuffer?, to bytes: inout ByteBuffer) {
        if !hasDefinedHeader {
            hasDefinedHeader = true
            bytes.writeBytes(NetRPCHeader.definition(isResponse: isServer))
        }
        if !isServer, header.authorization != nil, !hasDefinedAuthorization {
            hasDefinedAuthorization = true
            bytes.writeBytes(NetRPCHeader.authorizedRequestDefinition)
        }
        let header = header.gob(isResponse: isServer)
        bytes.writeGob(length: header.count)
        bytes.writeBytes(header)
        if let body { output.append(body, to: &bytes) } else { bytes.writeBytes(Self.nothing) }
    }

    /// The body of an error response. Clients discard it, so it is just a gob `false`, which needs no type definition.
    private static let nothing: [UInt8] = [3, 2, 0, 0]
}

struct NetRPCGobPayload: RPCPayload {
    let value: GobValue
    var byteCount: Int { value.bytes.readableBytes }

    func decode<Value: Decodable>(_ type: Value.Type) throws -> Value {
        do {
            return try value.decode(type)
        } catch let error as DecodingError {
            throw Problem(error)
        } catch let error as GobMalformed {
            throw Problem.badRequest("Invalid gob: \(error).")
        }
    }

    func encode(_ value: some Encodable) throws -> ByteBuffer { try Self.encode(value) }

    static func encode(_ value: some Encodable) throws -> ByteBuffer { ByteBuffer(bytes: try GobWriter.encode(value)) }
}
