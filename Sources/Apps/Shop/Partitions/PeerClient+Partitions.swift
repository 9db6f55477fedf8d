import ApusApp

extension PeerClient {
    /// Shorter than the deadline of a page, so that the page can still show the other partitions.
    private static let partitionTimeout: Duration = .milliseconds(1_500)

    func call<Input, Output>(
        _ method: RPCMethod<Input, Output>, _ input: Input, of part: ShopPart, at route: PartitionRoute
    ) async throws -> Output {
        try await routed.call(method, input, of: part.rawValue, at: route)
    }

    /// Calls all partitions of a service concurrently, or one instance if it has no partitions.
    ///
    /// - Returns: at least one response, and whether that of a partition is missing.
    /// - Throws: the error of a call, if none has succeeded.
    func callEach<Input, Output>(_ method: RPCMethod<Input, Output>, _ input: Input, of part: ShopPart) async throws
        -> (responses: [Output], isPartial: Bool)
    {
        let (numbers, isComplete) = directory.partitions(of: part.rawValue)
        guard !numbers.isEmpty else { return ([try await call(method, input, of: part)], false) }
        let responses: [Output] = try await routed.callEach(
            method, input, of: part.rawValue, partitions: numbers, timeout: Self.partitionTimeout)
        return (responses, responses.count < numbers.count || !isComplete)
    }
}
