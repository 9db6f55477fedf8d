import ApusPlacement
import NIOCore

extension RPCService {
    /// Calls a method directly, in the current task. The input and output are still serialized, as in a network call.
    ///
    /// There is no authentication: the handler sees the `Caller.current` of this task.
    ///
    /// - Throws: the handler's error, unchanged; `Problem` 501 for an unknown method, or 400 for a streaming method.
    package func call<Input, Output>(_ method: RPCMethod<Input, Output>, _ input: Input) async throws -> Output {
        let output = try await PartitionRoute.$current.withValue(nil) {
            try await RPCMethodTable([self]).callEncoded(method.signature.name, input, returning: Output.self)
        }
        return try ClientCall.Reply.output(output).decode(from: name)
    }
}

extension RPCMethodTable {
    /// Calls a unary method in this process. As in a network call, `input` is encoded and the handler decodes it.
    ///
    /// - Parameter encoded: the result of `FrameValue.encode(input)`, if the caller already has it.
    @inline(never)
    func callEncoded<Input: Encodable>(
        _ name: String, _ input: Input, returning output: any Any.Type, encoded: ByteBuffer? = nil
    ) async throws -> FrameValue {
        let handler: RPCHandler = try find(name, withStreams: false)
        guard case .unary(let body) = handler.body else {
            preconditionFailure("`find` rejects methods with streams")
        }
        let byName: Bool = handler.fingerprint != .of(Input.self, output)
        let bytes: ByteBuffer = try (byName ? nil : encoded) ?? FrameValue.encode(input, byName: byName)
        return FrameValue(bytes: try await body(FrameValue(bytes: bytes)))
    }
}
