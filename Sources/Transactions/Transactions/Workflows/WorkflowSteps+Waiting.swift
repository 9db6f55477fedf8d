import ApusPrimitives

extension WorkflowSteps {
    /// If a child workflow's ID is too long, it is cut to this many bytes, and a hash of the full ID is appended.
    private static let keptIDBytes = 200

    /// Waits for `duration`, counted from when the run first reached this call. If the system clock is set back
    /// meanwhile, the wait still ends on time, to within about a second.
    public func sleep(_ name: String, for duration: Duration) async throws {
        _ = try await nextEvent(.timer, name) { execution in
            let due = beginWait(.timer, name, for: duration, in: execution) ?? RunTable.never
            if due > execution.worker.clock.now() { try await commit(in: execution) { try $0.park(until: due) } }
            return append(Event(kind: .timer, name: name))
        }
    }

    /// Consumes the oldest `signal` that was sent to this run, or waits until one is sent.
    public func wait<Payload>(for signal: WorkflowSignal<Payload>) async throws -> Payload {
        try outcome(of: await take(signal.name, timeout: nil), by: WorkflowCoding())
    }

    /// Consumes the oldest `signal` that was sent to this run, or waits until one is sent. Returns nil after `timeout`,
    /// counted from when the run first reached this call.
    public func wait<Payload>(for signal: WorkflowSignal<Payload>, timeout: Duration) async throws -> Payload? {
        let event = try await take(signal.name, timeout: timeout)
        return event.value == nil ? nil : .some(try outcome(of: event, by: WorkflowCoding<Payload>()))
    }

    /// Starts a child run exactly once, without waiting for it. The child keeps running if this run ends.
    public func start<Input, Output>(_ workflow: Workflow<Input, Output>, input: Input) async throws -> WorkflowChild<
        Output
    > {
        let (name, label) = (workflow.name, label(.child, workflow.name))
        let (parent, child) = (id, Self.childID(prefix: prefix, label: label))
        _ = try await nextEvent(.child, name) { execution in
            let json = try stored(input, as: "the input of the child \(label)", in: execution)
            let event = Event(kind: .child, name: name)
            try await commit(in: execution) { row in
                let new = WorkflowRow(id: child, connection: row.connection, now: row.now)
                let isNew: Bool = try new.insert(name, input: json, parent: parent, gate: execution.worker.gate)
                // A run that was resumed from an earlier step has started this child before.
                guard try isNew || new.status()?.parent == parent else {
                    throw WorkflowError(.invalid, "cannot start the child \(child): a run with this id exists")
                }
                return .continues(event)
            }
            execution.worker.wake()
            return event
        }
        return WorkflowChild(id: child, coding: workflow.coding, label: label)
    }

    /// Waits until `child` has ended.
    ///
    /// - Throws: `WorkflowError`: `failed`, `cancelled`.
    public func result<Output>(of child: WorkflowChild<Output>) async throws -> Output {
        let event = try await nextEvent(.result, child.label) { execution in
            beginWait(.result, child.label, for: nil, in: execution)
            return try await commitWait(in: execution) { try $0.takeResult(of: child.id, label: child.label) }
        }
        return try outcome(of: event, by: child.coding)
    }

    /// Starts a child and waits for its result, like `start` followed by `result(of:)`.
    public func run<Input, Output>(_ workflow: Workflow<Input, Output>, input: Input) async throws -> Output {
        try await result(of: start(workflow, input: input))
    }

    /// Restarts the workflow with `input` and an empty history. Use it for loops that never end. The run keeps its ID
    /// and its unconsumed signals.
    ///
    /// If the old input has JSON fields that only another program version knows, they are copied to the new input.
    ///
    /// - Parameter input: must have the workflow's input type, or the run becomes stuck.
    public func startOver<Input: Codable & Sendable>(with input: Input) async throws -> Never {
        try await checkInterruption()
        guard Input.self == inputType else {
            throw interrupt(.stuck("startOver(with:) needs the workflow's input type \(inputType), not \(Input.self)"))
        }
        var next: [UInt8] = Array(try stored(input, as: "the input of startOver(with:)", in: nil).utf8)
        let earlier: [UInt8] = Array(storedInput.utf8)
        if let known = try? SagaState.encode(SagaState.decode(earlier) as Input) {
            do { try SagaState.checkKeepsMembers(of: earlier, before: known, after: next) } catch {
                throw interrupt(.mismatch("cannot decode the whole input: \(error.message)"))
            }
            next = SagaState.preserving(earlier, before: known, after: next, as: Input.self)
        }
        throw interrupt(verified(.startsOver(input: SagaStore.text(next))))
    }

    /// Returns the ID of a child, shortened if it is too long. Never change this algorithm, because a replay of the
    /// parent workflow must compute the same ID to find the child.
    static func childID(prefix: String, label: String) -> String {
        let id: String = "\(prefix)/\(label)"
        guard id.utf8.count > WorkflowStore.maxNameBytes else { return id }
        let hash = id.utf8.reduce(UInt64(0)) { hash, byte in
            var mixer = SeededRandom(seed: hash ^ UInt64(byte))
            return mixer.next()
        }
        return "\(String(decoding: id.utf8.prefix(keptIDBytes), as: UTF8.self))#\(String(hash, radix: 16))"
    }

    private func take(_ name: String, timeout: Duration?) async throws -> Event {
        try await nextEvent(.signal, name) { execution in
            let until = beginWait(.signal, name, for: timeout, in: execution) ?? RunTable.never
            return try await commitWait(in: execution) { try $0.takeSignal(name, until: until) }
        }
    }

    /// Records the wait as pending, unless it already is. Returns the time of its timeout, or nil if it has none.
    @discardableResult private func beginWait(
        _ kind: Event.Kind, _ name: String, for duration: Duration?, in execution: WorkflowExecution
    ) -> Int64? {
        let worker = execution.worker
        if progress.pending == nil {
            progress.pending = .init(
                kind: kind, name: name, since: worker.clock.now(), until: duration.map(worker.moment))
        }
        // If the wait has no timeout, drop any timeout that an older version of the workflow stored for it.
        if duration == nil { progress.pending?.until = nil }
        return progress.pending?.until
    }

    /// Commits `change`, and returns the event that ends the wait. If the wait goes on, throws to suspend the run.
    private func commitWait(
        in execution: WorkflowExecution, _ change: @escaping @Sendable (WorkflowRow) throws -> WorkflowRow.Transition
    ) async throws -> Event {
        guard let event = try await commit(in: execution, change) else { throw interrupt(.parked) }
        return event
    }

    /// Encodes `value` as JSON, and checks the worker's size limit if `execution` is given. If either fails, the run
    /// becomes stuck, and `role` describes the value in the error message.
    private func stored(_ value: some Codable & Sendable, as role: String, in execution: WorkflowExecution?) throws
        -> String
    {
        do {
            let json = try WorkflowCoding().encode(value)
            return try execution?.worker.checked(json) ?? json
        } catch {
            throw interrupt(.stuck("\(role) cannot be stored: \(error)"))
        }
    }
}
