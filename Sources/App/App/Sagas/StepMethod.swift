/// A step that a component offers to the sagas of others: an action and its compensation, with the same input.
public struct StepMethod<Input: Codable & Sendable>: Sendable {
    package struct Call: Codable, Sendable {
        package let branch: BranchCall
        package let input: Input
        var history: BranchHistory?
    }

    package let method: RPCMethod<Call, NoContent>

    /// Declares a step by service and method, such as "Seats.Hold". Unfinished sagas have stored this name.
    public init(_ name: String) {
        method = RPCMethod(name, .idempotent)
    }
}

/// A try-confirm-cancel step that a component offers to the sagas of others, with the same input for all three.
public struct TCCMethod<Input: Codable & Sendable>: Sendable {
    /// The step that carries its calls, for the fakes and faults of tests. Its name ends in "TCC", so that a version which has an
    /// ordinary step of this name cannot take a try for a compensation.
    public let step: StepMethod<Input>

    /// Declares a step by service and method, such as "Seats.Reserve". Unfinished sagas have stored this name.
    public init(_ name: String) { step = StepMethod(name + "TCC") }
}

extension SQLError {
    /// Whether the values of a request are at fault. A missing table or a full disk can be repaired, so those are retried.
    fileprivate var isAboutValues: Bool {
        [
            .uniqueViolation, .foreignKeyViolation, .checkViolation, .notNullViolation, .constraintViolation,
            .invalidValue, .tooBig,
        ].contains(code)
    }
}

extension ComponentContext {
    /// Handles a step in a transaction with a barrier: the action takes effect once, and `undo` once and only after it.
    ///
    /// - Parameters:
    ///   - action: a `Problem` with a 4xx status, or a value that cannot be stored, rejects the step and compensates the saga.
    ///   - undo: is retried until it succeeds.
    public func serve<Input>(
        _ step: StepMethod<Input>, _ action: @escaping @Sendable (Input, any SQLConnection) throws -> Void,
        undo: @escaping @Sendable (Input, any SQLConnection) throws -> Void
    ) {
        serve(step, [.action: StepHandler(on: database, action), .compensation: StepHandler(on: database, undo)])
    }

    /// Handles a step like `serve(_:_:undo:)`, with one call for all sagas that wait, so that their statements can be batched.
    ///
    /// Both closures get 1 to 256 inputs, in the order of their arrival. If one throws, it is called again for each input alone.
    ///
    /// - Parameter action: returns for each input nil, or the 4xx `Problem` that rejects it. It must write nothing for a
    ///   rejected input.
    public func serve<Input>(
        each step: StepMethod<Input>, _ action: @escaping @Sendable ([Input], any SQLConnection) throws -> [Problem?],
        undo: @escaping @Sendable ([Input], any SQLConnection) throws -> Void
    ) {
        let compensation = StepHandler<Input>(
            on: database,
            each: { inputs, sql in
                try undo(inputs, sql)
                return inputs.map { _ in nil }
            })
        serve(step, [.action: StepHandler(on: database, each: action), .compensation: compensation])
    }

    /// Handles a try-confirm-cancel step in transactions with a barrier: each closure takes effect at most once.
    ///
    /// - Parameters:
    ///   - reserve: sets aside all that `confirm` will need. It rejects the step as the action of `serve(_:_:undo:)` does.
    ///   - confirm: runs after all steps of the saga have succeeded, and is retried until it succeeds.
    ///   - cancel: runs instead if the saga fails after `reserve` has succeeded, and is retried until it succeeds.
    public func serve<Input>(
        _ method: TCCMethod<Input>, try reserve: @escaping @Sendable (Input, any SQLConnection) throws -> Void,
        confirm: @escaping @Sendable (Input, any SQLConnection) throws -> Void,
        cancel: @escaping @Sendable (Input, any SQLConnection) throws -> Void
    ) {
        let bodies: [SagaOperation: StepHandler<Input>.Body] = [.try: reserve, .confirm: confirm, .cancel: cancel]
        serve(method.step, bodies.mapValues { StepHandler(on: database, $0) })
    }

    private func serve<Input>(_ step: StepMethod<Input>, _ handlers: [SagaOperation: StepHandler<Input>]) {
        declare { $0.hasBarrierSteps = true }
        serveCountingCrashes(step) { [logger, partitionKey] call in
            let operation: SagaOperation = call.branch.operation
            guard let handler = handlers[operation] else { throw Problem.missing(operation) }
            do {
                try await handler(
                    KeyedCall(
                        branch: call.branch, history: call.history, key: partitionKey?.value(for: call),
                        input: call.input))
            } catch let abort as SagaAbort {
                throw Problem.conflict(abort.reason)
            } catch let wait as SagaWait {
                throw wait.problem
            } catch let error as SQLError where operation.isFirst && error.isAboutValues {
                // Retries would fail alike, and open the breaker for all other callers.
                logger.warning("a statement of a step failed", metadata: ["error": "\(error)"])
                throw Problem.conflict("The request cannot be stored.")
            } catch let error as BarrierError {
                throw Problem.conflict("The step was rejected: \(error.message).")
            }
            return NoContent()
        }
    }

    /// Handles a step whose effect is outside the database, such as a payment, or that needs more than one transaction.
    ///
    /// There is no barrier: both closures can run repeatedly, and `undo` also without the action or before a late one. They get
    /// the same key for one step of one saga, by which the other system can deduplicate them. The action can throw `SagaWait` to be
    /// called again later.
    public func serveExternal<Input>(
        _ step: StepMethod<Input>, _ action: @escaping @Sendable (Input, _ key: String) async throws -> Void,
        undo: @escaping @Sendable (Input, _ key: String) async throws -> Void
    ) {
        serveExternal(step, [.action: action, .compensation: undo])
    }

    /// Handles a try-confirm-cancel step without a barrier, like `serveExternal(_:_:undo:)`.
    ///
    /// Each closure can run repeatedly, and `cancel` also without the try or before a late one. `confirm` and `cancel` never both run.
    public func serveExternal<Input>(
        _ method: TCCMethod<Input>, try reserve: @escaping @Sendable (Input, _ key: String) async throws -> Void,
        confirm: @escaping @Sendable (Input, _ key: String) async throws -> Void,
        cancel: @escaping @Sendable (Input, _ key: String) async throws -> Void
    ) {
        serveExternal(method.step, [.try: reserve, .confirm: confirm, .cancel: cancel])
    }

    private func serveExternal<Input>(
        _ step: StepMethod<Input>, _ handlers: [SagaOperation: @Sendable (Input, String) async throws -> Void]
    ) {
        serveCountingCrashes(step) { call in
            let operation: SagaOperation = call.branch.operation
            guard let handler = handlers[operation] else { throw Problem.missing(operation) }
            let key: String = try Fingerprint.of([call.branch.transactionID, call.branch.branch])
            do {
                try await handler(call.input, key)
            } catch let abort as SagaAbort {
                throw Problem.conflict(abort.reason)
            } catch let wait as SagaWait {
                throw wait.problem
            }
            return NoContent()
        }
    }
}

extension Problem {
    fileprivate static func missing(_ operation: SagaOperation) -> Problem {
        .badRequest("The step has no \(operation.rawValue).")
    }
}
