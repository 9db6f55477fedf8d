/// Work on one key, which runs with a pass in this partition, or is forwarded once to the key's owner.
///
/// It does for calls what `PartitionMiddleware` does for requests.
struct PartitionedMethod<Input: Sendable, Output: Sendable>: Sendable {
    let run: @Sendable (Input, _ isForwarded: Bool) async throws -> Output
    let forward: @Sendable (Input, PartitionRoute) async throws -> Output

    /// Runs the work at the owner of its key.
    ///
    /// - Throws: the error of the work or of the call; `Problem` 503 if the key's partition is unavailable.
    func callAsFunction(_ input: Input) async throws -> Output {
        do {
            return try await run(input, false)
        } catch let wrong as WrongPartition {
            return try await forward(input, wrong.route)
        }
    }

    /// Handles work that another partition has forwarded.
    ///
    /// - Throws: the error of the work; `Problem` 503 if the key is not here either.
    func receive(_ input: Input) async throws -> Output {
        do { return try await run(input, true) } catch is WrongPartition { throw Problem.keyIsElsewhere }
    }
}
