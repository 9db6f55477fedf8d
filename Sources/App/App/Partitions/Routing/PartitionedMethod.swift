/// Work on one key, which runs with a pass in this partition, or is forwarded once to the key's owner.
///
/// It does for calls what `PartitionMiddleware` does for requests. A component with a `partitionKey` needs neither.
public struct PartitionedMethod<Input: Codable & Sendable, Output: Codable & Sendable>: Sendable {
    /// The method that carries forwarded work. Every partition must serve it with `receive`.
    public let forwarded: RPCMethod<Input, Output>
    let run: @Sendable (Input, _ isForwarded: Bool) async throws -> Output
    let forward: @Sendable (Input, PartitionRoute) async throws -> Output

    /// Runs the work at the owner of its key.
    ///
    /// - Throws: the error of the work or of the call; `Problem` 503 if the key's partition is unavailable.
    public func callAsFunction(_ input: Input) async throws -> Output {
        do {
            return try await run(input, false)
        } catch let wrong as WrongPartition {
            return try await forward(input, wrong.route)
        }
    }

    /// Handles a call of `forwarded`.
    ///
    /// - Throws: the error of the work; `Problem` 503 if the key is not here either.
    public func receive(_ input: Input) async throws -> Output {
        do { return try await run(input, true) } catch is WrongPartition { throw Problem.keyIsElsewhere }
    }
}

extension PartitionedMethod {
    /// Creates the work for the host that registers as `service`. Without a `partition`, it always runs directly.
    public init(
        _ forwarded: RPCMethod<Input, Output>, in partition: Partition?, service: String, client: ServiceClient,
        key: @escaping @Sendable (Input) -> String, work: @escaping @Sendable (Input) async throws -> Output
    ) {
        self.forwarded = forwarded
        run = { input, isForwarded in
            let pass: PartitionPass? = try await partition?.enter(key(input), isForwarded: isForwarded)
            defer { pass?.end() }
            return try await work(input)
        }
        forward = { try await client.call(forwarded, $0, of: service, at: $1) }
    }
}
