import ApusCoordination
import ApusPrimitives

/// The partition that runs the work of a partitioned component which belongs to no key.
enum KeylessPlace: Sendable {
    case first
    case any
}

/// Keeps a caller in this process from passing its own key on to the methods of a service.
struct WithoutKey: RPCMiddleware {
    func run<Answer: Sendable>(_ method: RPCSignature, _ call: @escaping @Sendable () async throws -> Answer)
        async throws -> Answer
    {
        try await KeyScope.$key.withValue(nil) { try await call() }
    }
}

extension ComponentContext {
    /// Declares methods and routes that have no partition key, and always run in partition 1, such as those of a catalog.
    ///
    /// Their handlers should touch only `local` tables, or use `withKey`. Without a `partitionKey`, this only calls `declarations`.
    public func inFirstPartition(_ declarations: () throws -> Void) rethrows {
        let earlier: Set<String> = routeKeys
        try declaring(in: .first, declarations)
        keylessRoutes.withLock { [added = routeKeys.subtracting(earlier)] in $0.formUnion(added) }
    }

    /// Declares methods that have no partition key, and run in the partition that a call reaches.
    ///
    /// `Peer.call(_:_:at:)` names a partition, and `Peer.callEach` asks all, as a report would. Any other call goes to the owner of its
    /// key, such as the `Caller`; without one, a call from a partition stays there. During a resharding, a query also finds rows of keys
    /// that are elsewhere; `partition?.serves` tells which. It does not apply to plain routes.
    public func inEachPartition(_ declarations: () throws -> Void) rethrows {
        try declaring(in: .any, declarations)
    }

    func keylessService<Input, Output>(
        for method: RPCMethod<Input, Output>, in place: KeylessPlace, batchQueue: (any BatchHolding)?,
        _ handler: @escaping @Sendable (Input) async throws -> Output
    ) -> RPCService {
        let isElsewhere: Bool = place == .first && (partition?.number ?? 1) != 1
        if environment.isFront || isElsewhere {
            let route: PartitionRoute? = place == .first ? .partition(1) : nil
            return RPCService(method.signature.service) { [owner, isFront = environment.isFront] in
                $0.on(method) { input in
                    do { return try await owner.call(method, input, by: route) } catch  where isFront {
                        throw OwnerProblems.restoring(error, of: method.signature)
                    }
                }
            }
        }
        return RPCService(method.signature.service) { [isOwner = partition != nil] in
            $0.on(method, batchQueue: batchQueue) { input in
                do {
                    // A caller in this process passes its own key on, which may be in another partition.
                    return try await KeyScope.$key.withValue(nil) { try await handler(input) }
                } catch  where isOwner {
                    throw OwnerProblems.marking(error, of: method.signature)
                }
            }
        }
    }

    private var routeKeys: Set<String> { Set(plainRoutes.map { RequestRules.key($0.method, $0.path) }) }

    private func declaring(in place: KeylessPlace, _ declarations: () throws -> Void) rethrows {
        let outer: KeylessPlace? = parts.keylessPlace
        declare { $0.keylessPlace = place }
        defer { declare { $0.keylessPlace = outer } }
        try declarations()
    }
}
