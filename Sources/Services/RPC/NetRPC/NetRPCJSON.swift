import NIOCore

/// The `net/rpc/jsonrpc` codec of a client or server connection. The stream is a sequence of JSON-RPC 1.0 objects.
struct NetRPCJSON {
    private let maxBytes: Int
    private var framing: JSONRPCFraming

    init(maxBytes: Int) {
        self.maxBytes = maxBytes
        framing = JSONRPCFraming(maxBytes: maxBytes)
    }

    mutating func append(_ bytes: ByteBuffer) {
        var bytes = bytes
        framing.append(&bytes)
    }

    /// Returns the bytes of the next object, or nil if more bytes are needed. The bytes are not yet validated as JSON.
    ///
    /// - Throws: `Problem` if the next value is too long or is not an object. The connection is then unusable.
    mutating func next() throws -> [UInt8]? {
        do throws(JSONRPCFraming.Failure) {
            guard let text = try framing.next() else { return nil }
            guard text.first == UInt8(ascii: "{") else { throw .notJSONRPC }
            return text
        } catch {
            switch error {
            case .tooLong: throw Problem.payloadTooLarge(limit: maxBytes)
            case .notJSONRPC: throw Problem.badRequest("Expected a JSON object.")
            }
        }
    }

    /// Parses a request. For an invalid request it returns a `Call` with `error` set, so the client gets a response.
    static func call(_ text: [UInt8]) -> NetRPCServerState.Call {
        var (id, method, params) = (JSONFragment.null, "", JSONFragment.null)
        var error: NetRPCError?
        var authorization: [String] = []
        do throws(JSONScanner.Malformed) {
            for (name, value) in try members(text) {
                switch name {
                case "id": id = value
                case "method": method = value.string ?? ""
                case "params": params = value
                case BearerToken.fieldName: if let field = value.string { authorization.append(field) }
                default: break
                }
            }
            if params.elements.isEmpty { error = NetRPCError("jsonrpc: request body missing params") }
        } catch let malformed {
            error = NetRPCError("rpc: server cannot decode request: \(malformed)")
        }
        return .init(
            ticket: .json(id), method: method, payload: NetRPCJSONPayload(json: params.elements.first ?? .null),
            error: error, authorization: authorization)
    }

    /// - Throws: `Problem` for an object that is not a response.
    static func outcome(_ text: [UInt8]) throws -> NetRPCClientState.Outcome {
        let members = Dictionary(try members(text).map { ($0.name, $0.value) }) { first, _ in first }
        guard let id = members["id"].flatMap({ UInt64($0.source) }) else {
            throw Problem.badRequest("A response must have the ID of its call.")
        }
        if let error = members["error"], !error.isNull {
            // Go sends the error as a string. Other servers may send an object, whose JSON text becomes the message.
            return (id, .failure(NetRPCError(error.string ?? error.source)))
        }
        return (id, .success(NetRPCJSONPayload(json: members["result"] ?? .null)))
    }

    private static func members(
        _ text: [UInt8]
    ) throws(JSONScanner.Malformed) -> [(name: String, value: JSONFragment)] {
        try JSONScanner.check(text)
        return JSONFragment(accepted: text[...]).members
    }

    static func request(_ method: String, id: UInt64, _ parameter: ByteBuffer, token: BearerToken?) -> ByteBuffer {
        var bytes = ByteBuffer(string: "{\"method\":\(JSONFragment(string: method).source),\"params\":[")
        bytes.writeImmutableBuffer(parameter)
        let authorization = token.map { ",\"\(BearerToken.fieldName)\":\(JSONFragment(string: $0.field).source)" } ?? ""
        bytes.writeString("],\"id\":\(id)\(authorization)}\n")
        return bytes
    }

    static func response(id: JSONFragment, _ result: Result<ByteBuffer, NetRPCError>) -> ByteBuffer {
        var bytes = ByteBuffer(string: "{\"id\":")
        bytes.writeBytes(id.bytes)
        bytes.writeString(",\"result\":")
        switch result {
        case .success(let value):
            bytes.writeImmutableBuffer(value)
            bytes.writeString(",\"error\":null}\n")
        case .failure(let error):
            bytes.writeString("null,\"error\":\(JSONFragment(string: error.text).source)}\n")
        }
        return bytes
    }
}
