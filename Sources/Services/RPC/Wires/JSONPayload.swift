import NIOCore

/// A call whose values are JSON: that of REST and of JSON-RPC.
struct JSONPayload: RPCPayload {
    let input: JSONFragment
    /// Where an input without members stood, such as "id" in a path: errors name it.
    var name: String?

    func decode<Value: Decodable>(_ type: Value.Type) throws -> Value {
        if let value = JSONCoding.decodeIfUsual(type, from: Array(input.bytes)) { return value }
        guard let name else { return try JSONCoding.decode(type, fromChecked: input.bytes, strictly: true) }
        let named = JSONFragment.object([(name: name, value: input)])
        return try JSONCoding.decode([String: Value].self, fromChecked: named.bytes, strictly: true)[name]!
    }

    /// Nothing is `null`.
    func encode(_ value: some Encodable) throws -> ByteBuffer {
        ByteBuffer(bytes: value is NoContent ? JSONFragment.null.bytes : try JSONFragment(encoding: value).bytes)
    }
}
