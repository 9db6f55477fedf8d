import ApusSQL

/// Runs one kind of change to carts: in batches, or for one cart at a time if the carts are CRDTs.
final class CartWriter<Input: Sendable, Outcome: Sendable>: Sendable {
    /// Gets the changes of different users, and returns an outcome for each.
    typealias Body = @Sendable ([Input], any SQLConnection) throws -> [Outcome]

    private let batch: SQLBatch<Input, Outcome>
    private let replica: CartReplica?
    private let user: @Sendable (Input) -> String
    private let body: Body

    init(
        _ database: any SQLDatabase, _ replica: CartReplica?, user: @escaping @Sendable (Input) -> String,
        body: @escaping Body
    ) {
        batch = database.batched(key: user, body)
        self.replica = replica
        self.user = user
        self.body = body
    }

    func callAsFunction(_ input: Input) async throws -> Outcome {
        guard let replica else { return try await batch(input) }
        return try await replica.change(of: user(input)) { try self.body([input], $0)[0] }
    }
}
