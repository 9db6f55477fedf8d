import ApusApp

/// Work on one buyer's orders, which runs under a pass in the buyer's partition, or directly if the shop has no partitions.
struct BuyerMethod<Input: Codable & Sendable, Output: Codable & Sendable>: Sendable {
    /// Forwards the work to another partition.
    let method: RPCMethod<Input, Output>
    let partition: Partition?
    let client: PeerClient
    let buyer: @Sendable (Input) -> String
    let work: @Sendable (Input) async throws -> Output

    func callAsFunction(_ input: Input) async throws -> Output {
        do {
            return try await run(input, isForwarded: false)
        } catch let wrong as WrongPartition {
            return try await client.call(method, input, of: .order, at: wrong.route)
        }
    }

    /// Handles a call of `method`, which is not forwarded again.
    func receive(_ input: Input) async throws -> Output {
        do {
            return try await run(input, isForwarded: true)
        } catch is WrongPartition {
            throw Problem.buyerHasMoved
        }
    }

    private func run(_ input: Input, isForwarded: Bool) async throws -> Output {
        let pass = try await partition?.enter(buyer(input), isForwarded: isForwarded)
        defer { pass?.end() }
        return try await work(input)
    }
}

extension Problem {
    static let buyerHasMoved: Problem = .unavailable(
        "The customer's data has just moved to another partition.", policy: "partition", retryAfter: .seconds(1))
}
