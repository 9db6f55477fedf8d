import NIOCore

struct JSONRPCMethod: Sendable {
    let signature: RPCSignature
    private let call: @Sendable (any RPCPayload) async throws -> ByteBuffer
    /// The input's schema, if it can be inferred. It is used to map positional `params` to fields.
    private let schema: TypeSchema?

    /// Returns nil for a streaming method, which JSON-RPC does not support.
    init?(_ handler: RPCHandler) {
        guard case .unary(let call) = handler.body else { return nil }
        self.call = call
        signature = handler.signature
        schema = try? TypeSchema.of(handler.input)
    }

    func run(_ params: JSONFragment?) async throws -> ByteBuffer {
        var payload: JSONPayload = try input(params)
        payload.byteCount = params?.bytes.count ?? 0
        return try await call(payload)
    }

    /// Converts JSON-RPC `params` to the method's input. For a struct, positional parameters fill its fields in order.
    /// For a scalar, `params` must be an array of one element. Missing `params` count as an empty object or array.
    private func input(_ params: JSONFragment?) throws -> JSONPayload {
        switch schema {
        case .structure(let structure):
            guard let params, params.isArray else { return JSONPayload(input: params ?? .emptyObject) }
            let elements = params.elements
            guard elements.count <= structure.fields.count else {
                throw Problem.unprocessable(
                    "\(signature.name) has \(structure.fields.count) parameters, not \(elements.count).",
                    field: "params[\(structure.fields.count)]")
            }
            let fields = zip(structure.fields.lazy.map(\.name), elements).map { (name: $0, value: $1) }
            return JSONPayload(input: .object(fields))
        case .array: return JSONPayload(input: params ?? .array([]), name: "params")
        case .dictionary, .reference, .nullable, nil: return JSONPayload(input: params ?? .emptyObject)
        case .bool, .integer, .float, .double, .string, .bytes, .byteArray, .date, .decimal, .enumeration, .json:
            let elements = params?.elements ?? []
            guard elements.count == 1 else {
                throw Problem.unprocessable(
                    "\(signature.name) has one parameter: an array with one value.", field: "params")
            }
            return JSONPayload(input: elements[0], name: "params[0]")
        }
    }
}
