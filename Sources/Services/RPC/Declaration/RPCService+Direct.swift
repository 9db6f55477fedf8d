import ApusPlacement

extension RPCService {
    /// Calls a method in the current task, with its values encoded and decoded as in frames.
    ///
    /// No host is involved, so the handler sees the `Caller.current` of this task.
    ///
    /// - Throws: the handler's error, unchanged; `Problem` 501 for an unknown method, or 400 for one with streams.
    package func call<Input, Output>(_ method: RPCMethod<Input, Output>, _ input: Input) async throws -> Output {
        let output = try await PartitionRoute.$current.withValue(nil) {
            try await RPCMethodTable([self]).callEncoded(method.signature.name, input)
        }
        return try ClientCall.Reply.output(output).decode(from: name)
    }
}

extension RPCMethodTable {
    /// Calls a method without streams with a copy of `input`, made by encoding it.
    @inline(never)
    func callEncoded(_ name: String, _ input: some Encodable) async throws -> any RPCPayload {
        guard case .unary(let body) = try find(name, withStreams: false).body else {
            preconditionFailure("`find` rejects methods with streams")
        }
        return FrameValue(bytes: try await body(FrameValue(bytes: try FrameValue.encode(input))))
    }
}
