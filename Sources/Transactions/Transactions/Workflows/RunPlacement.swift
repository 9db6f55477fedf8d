import ApusObservability
import ApusPrimitives

/// Where a new run of a job or workflow queues, and which trace it continues.
struct RunPlacement: Sendable {
    static let priorities: ClosedRange<Int> = -9...9
    static let maxTenantBytes: Int = 255

    var priority: Int = 0
    var tenant: String = ""
    /// The end of its delay; nil if it is due immediately.
    var dueAt: Int64?
    /// The `traceparent` of the span that creates it.
    var trace: String?
}

extension WorkflowWorker {
    /// Returns the placement of a run that the current task creates.
    ///
    /// - Throws: `WorkflowError.Code.invalid` for a priority or a tenant that is out of range.
    func placement(of name: String, input: any Sendable, priority: Int = 0, delay: Duration = .zero) throws
        -> RunPlacement
    {
        guard RunPlacement.priorities.contains(priority) else {
            throw WorkflowError(.invalid, "the priority is \(priority), and must be from -9 to 9")
        }
        let tenant: String = state.withLock { $0.tenants[name] }?(input) ?? ""
        guard tenant.utf8.count <= RunPlacement.maxTenantBytes, !tenant.utf8.contains(0), tenant != RunLane.largeStates
        else {
            throw WorkflowError(.invalid, "the tenant must have at most 255 bytes, and no character U+0000")
        }
        return RunPlacement(
            priority: priority, tenant: tenant, dueAt: delay > .zero ? moment(after: delay) : nil,
            trace: SagaTraces.active?.traceparent)
    }

    /// Returns a function for `State.tenants`.
    static func erasing<Input>(_ tenant: @escaping @Sendable (Input) -> String) -> @Sendable (any Sendable) -> String {
        { input in (input as? Input).map(tenant) ?? "" }
    }

    /// Lets the runner start a run as soon as the caller's transaction has stored it, without a search.
    ///
    /// - Returns: the runner for which the transaction should insert the run as claimed, if that has room for it.
    func announce(_ id: String, of name: String, at placement: RunPlacement, createdAt: Int64) -> Runner? {
        if let due = placement.dueAt {
            afterTransaction { [queue] in queue.announce(timer: due) }
            return nil
        }
        let lane = RunLane(name: name, priority: placement.priority, tenant: placement.tenant)
        guard let host, host.knowsEndOfTransaction,
            let promise = queue.promise(RunCandidate(id: id, lane: lane, dueAt: createdAt, bytes: 0))
        else {
            afterTransaction { [queue] in queue.announce(lane, dueAt: createdAt) }
            return nil
        }
        host.afterTransaction { [queue] in queue.confirm(promise) }
        return queue.runner
    }

    /// Without a host, it cannot know the end of the transaction, and runs `action` immediately.
    func afterTransaction(_ action: @escaping @Sendable () -> Void) {
        if let host { host.afterTransaction(action) } else { action() }
    }
}
