extension ComponentContext {
    /// Returns the service for a method. With a `partitionKey`, the handler runs at the owner of each call's key.
    ///
    /// - Parameter runsOnce: whether `body` recognizes a repeated idempotency key.
    func service<Input, Output>(
        for method: RPCMethod<Input, Output>, hasCaller: Bool, runsOnce: Bool = false,
        batchQueue: (any BatchHolding)? = nil,
        _ body: @escaping @Sendable (Input) async throws -> Output
    ) -> RPCService {
        checkDeclaration(of: method, runsOnce: runsOnce)
        let signature = method.signature
        let handler: @Sendable (Input) async throws -> Output = observed(
            as: .handler, "the handler of", signature.name, subject: { _ in nil }, body)
        guard let partitionKey else {
            return RPCService(signature.service) { $0.on(method, batchQueue: batchQueue, handler) }
        }
        if let place = parts.keylessPlace {
            return keylessService(for: method, in: place, batchQueue: batchQueue, handler)
        }
        requireKey(in: Input.self, of: "the method '\(signature.name)'", hasCaller: hasCaller)
        let owner = owner
        if environment.isFront {
            return RPCService(signature.service) {
                $0.on(method) { input in
                    do { return try await owner.call(method, input) } catch {
                        throw OwnerProblems.restoring(error, of: signature)
                    }
                }
            }
        }

        let partition = partition
        let run: @Sendable (Input, _ isForwarded: Bool) async throws -> Output = { input, isForwarded in
            let key = try partitionKey.value(for: input)
            let pass: PartitionPass? =
                try await KeyScope.isNested && !isForwarded
                ? partition?.reenter(key) : partition?.enter(key, isForwarded: isForwarded)
            do {
                return try await KeyScope.run(key, pass: pass, isRepeatable: signature.effect != .other) {
                    try await handler(input)
                }
            } catch  where partition != nil {
                throw OwnerProblems.marking(error, of: signature)
            }
        }
        // Calls have no headers, so a second method marks those that were forwarded.
        let forwarded = RPCMethod<Input, Output>(signature.name + "AfterForwarding", like: method)
        let keyed: PartitionedMethod<Input, Output> = PartitionedMethod(run: run) {
            try await owner.call(forwarded, $0, by: $1)
        }
        addInternal(
            RPCService(signature.service) { $0.on(forwarded, batchQueue: batchQueue) { try await keyed.receive($0) } })
        return RPCService(signature.service) { $0.on(method, batchQueue: batchQueue) { try await keyed($0) } }
    }

    /// This component, at the owner of a key.
    var owner: Peer { Peer(instance.component, key: partitionKey, from: environment) }

    func requireKey(in input: Any.Type, of subject: String, hasCaller: Bool) {
        if let advice = partitionKey?.advice(for: input, hasCaller: hasCaller) {
            reportMissingKey(of: subject, advice: advice)
        }
    }

    func reportMissingKey(of subject: String, advice: String) {
        let error = AppError("\(instance.component) is partitioned, but \(subject) has no key; \(advice)")
        declare { $0.error = $0.error ?? error }
    }
}
