extension ComponentContext {
    /// Handles a method that has an `idempotencyKey` on the public port, with a transaction that runs once for each key.
    ///
    /// For at least seven days, a `Caller` who repeats the key and the input gets the stored output, on any protocol. With
    /// another input, the key gets 422. If `transaction` throws, nothing is stored, and the key can be used again. A call
    /// without an optional key always runs.
    ///
    /// - Parameters:
    ///   - method: its input is compared as in `once`, so it must have no set.
    ///   - example: a valid input, from which `apus dev` prints a curl line.
    ///   - transaction: may run again before it commits, so it must change nothing but the database.
    public func expose<Input, Output>(
        _ method: RPCMethod<Input, Output>, to audience: Audience, example: Input? = nil,
        _ transaction: @escaping @Sendable (Input, any SQLConnection) throws -> Output
    ) {
        let service: RPCService = onceService(for: method, hasCaller: audience.needsToken, transaction)
        addExposed(service, of: method, to: audience, example: example)
    }

    /// Handles an internal method that has an `idempotencyKey`, with a transaction that runs once for each key.
    ///
    /// Repetitions are treated like those of an exposed method.
    public func serve<Input, Output>(
        _ method: RPCMethod<Input, Output>,
        _ transaction: @escaping @Sendable (Input, any SQLConnection) throws -> Output
    ) {
        addInternal(onceService(for: method, hasCaller: true, transaction))
    }

    private func onceService<Input, Output>(
        for method: RPCMethod<Input, Output>, hasCaller: Bool,
        _ transaction: @escaping @Sendable (Input, any SQLConnection) throws -> Output
    ) -> RPCService {
        let name: String = method.signature.name
        if let component, !component.hasStandardTables {
            report("the method '\(name)' has an idempotency key, which needs the `storage` `.standard`")
        }
        return service(for: method, hasCaller: hasCaller, runsOnce: true) { [self] input in
            guard let key = try method.idempotencyKey(of: input) else {
                return try await database.transaction { try transaction(input, $0) }
            }
            guard IdempotencyKey(key) != nil else {
                throw Problem.badRequest(
                    "The \(IdempotencyKey.headerName) must be one value of 1 to \(IdempotencyKey.maxLength) visible ASCII "
                        + "characters.", field: IdempotencyKey.headerName)
            }
            return try await once(name, key: key, for: input) { try transaction(input, $0) }
        }
    }

    /// Makes the start fail if a method's declaration is inconsistent, or does not fit its kind of handler.
    func checkDeclaration<Input, Output>(of method: RPCMethod<Input, Output>, runsOnce: Bool) {
        let signature: RPCSignature = method.signature
        if let mistake = signature.validationError(input: Input.self, output: Output.self) { report(mistake) }
        if runsOnce, signature.idempotencyKey == nil {
            report(
                "the handler of '\(signature.name)' is a transaction, so the method needs an `idempotencyKey`; "
                    + "without one, call `app.database.transaction` in the handler")
        } else if !runsOnce, signature.idempotencyKey != nil {
            report(
                "the method '\(signature.name)' has an `idempotencyKey`, so its handler must be a transaction, "
                    + "`{ input, sql in … }`; to use the key yourself, declare it in `headers`")
        }
    }

    private func report(_ mistake: String) { declare { $0.error = $0.error ?? AppError(mistake) } }
}
