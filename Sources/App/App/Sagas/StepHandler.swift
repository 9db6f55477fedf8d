/// Runs one operation of a step behind its barrier, in a transaction that concurrent calls share.
struct StepHandler<Input: Sendable>: Sendable {
    typealias Body = @Sendable (Input, any SQLConnection) throws -> Void
    private typealias Transaction = ComponentTransaction<KeyedCall<Input>, BarrierOutcome>

    private let transaction: Transaction
    private let body: Body

    init(on database: any SQLDatabase, _ body: @escaping Body) { self.init(on: database, body: body, arrayBody: nil) }

    init(on database: any SQLDatabase, each body: @escaping @Sendable ([Input], any SQLConnection) throws -> [Problem?])
    {
        let checked: @Sendable ([Input], any SQLConnection) throws -> [Problem?] = { inputs, sql in
            let problems: [Problem?] = try body(inputs, sql)
            if problems.count == inputs.count { return problems }
            throw AppError("a step returned \(problems.count) results for \(inputs.count) inputs")
        }
        self.init(
            on: database, body: { if let problem = try checked([$0], $1)[0] { throw problem } },
            arrayBody: { calls, sql in try checked(calls.map { $0.input }, sql) })
    }

    private init(on database: any SQLDatabase, body: @escaping Body, arrayBody: Transaction.Shared.ArrayBody?) {
        self.body = body
        transaction = Transaction(on: database, key: { $0.branch.transactionID }, arrayBody: arrayBody) {
            try $1.barrier(each: $0, run: $2)
        }
    }

    /// - Throws: the error of the body; `BarrierError`; `SQLError`.
    func callAsFunction(_ call: KeyedCall<Input>) async throws {
        let outcome: BarrierOutcome = try await transaction(call) { [body] in try body(call.input, $0) }
        if case .rejected(let error) = outcome { throw error }
    }
}
