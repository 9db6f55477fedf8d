import ApusPrimitives

public import struct Foundation.Date

extension WorkflowSteps {
    /// If a child workflow's ID is too long, it is cut to this many bytes, and a hash of the full ID is appended.
    private static let keptIDBytes = 200
    /// It keeps a wait within the range of `Duration.nanoseconds`.
    private static let maxSleepMilliseconds: Double = 200 * 365 * 86_400_000

    /// Returns the time, in whole milliseconds, at which the run first reached this call. It costs no commit.
    public func now() async throws -> Date { Date(milliseconds: try await recordedTime()) }

    /// Waits for `duration`, counted from when the run first reached this call. If the system clock is set back
    /// meanwhile, the wait still ends on time, to within about a second.
    public func sleep(_ name: String, for duration: Duration) async throws {
        try await sleep(name) { _ in duration }
    }

    /// Waits until `date`, or not at all if it has passed. A wait in progress keeps its date.
    ///
    /// - Parameter date: one that is more than 200 years ahead counts as 200 years ahead.
    public func sleep(_ name: String, until date: Date) async throws {
        try await sleep(name) { clock in
            // Dates have rounding errors far below a microsecond, which must not delay the timer by a millisecond.
            let left: Double = (date.timeIntervalSince1970 * 1_000 - 0.001).rounded(.up) - Double(clock.wall())
            return left > 0 ? .milliseconds(Int64(min(left, Self.maxSleepMilliseconds))) : .zero
        }
    }

    /// Consumes the oldest `signal` that was sent to this run, or waits until one is sent.
    public func wait<Payload>(for signal: WorkflowSignal<Payload>) async throws -> Payload {
        try await wait(forFirstOf: [.signal(signal) { $0 }])
    }

    /// Consumes the oldest `signal` that was sent to this run, or waits until one is sent. Returns nil after `timeout`,
    /// counted from when the run first reached this call.
    public func wait<Payload>(for signal: WorkflowSignal<Payload>, timeout: Duration) async throws -> Payload? {
        try await wait(forFirstOf: [WorkflowChoice<Payload>.signal(signal) { $0 }], timeout: timeout)
    }

    /// Waits for the first of several signals and children, and returns the value of that choice.
    ///
    /// If several have happened already, the earliest counts. The other signals stay for later waits, and the other children
    /// keep running. A child that has ended satisfies every later wait for it too.
    ///
    /// - Parameter choices: at least one, or the run becomes stuck.
    public func wait<Value>(forFirstOf choices: [WorkflowChoice<Value>]) async throws -> Value {
        try value(of: await take(choices.map(\.wait), timeout: nil), among: choices)
    }

    /// Waits like `wait(forFirstOf:)`, but returns nil after `timeout`, counted from when the run first reached this call.
    public func wait<Value>(forFirstOf choices: [WorkflowChoice<Value>], timeout: Duration) async throws -> Value? {
        let event: Event = try await take(choices.map(\.wait), timeout: timeout)
        return event.value == nil && event.errorCode == nil ? nil : .some(try value(of: event, among: choices))
    }

    /// Starts a child run exactly once, without waiting for it. The child is cancelled with this run, and keeps
    /// running if this run ends in another way.
    public func start<Input, Output>(_ workflow: Workflow<Input, Output>, input: Input) async throws -> WorkflowChild<
        Output
    > {
        let (name, label) = (workflow.name, label(.child, workflow.name))
        let (parent, child) = (id, Self.childID(prefix: prefix, label: label))
        _ = try await nextEvent(.child, name) { execution in
            let json = try stored(input, as: "the input of the child \(label)", in: execution)
            let event = Event(kind: .child, name: name)
            let placement: RunPlacement
            do { placement = try execution.worker.placement(of: name, input: input) } catch {
                throw interrupt(.stuck("cannot start the child \(child): \(error)"))
            }
            try await commit(in: execution) { row in
                let new = WorkflowRow(id: child, connection: row.connection, now: row.now)
                let isNew: Bool = try new.insert(
                    name, input: json, parent: parent, placement: placement, host: execution.worker.host)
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
        try await wait(forFirstOf: [.result(of: child) { try $0.get() }])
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
        try await checkCancellation(before: [])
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

    /// Returns the time in milliseconds since 1970 at which the run first reached this call.
    func recordedTime() async throws -> Int64 {
        let event: Event = try await nextEvent(.time, "now") { execution in
            append(Event(kind: .time, name: "now", value: String(execution.worker.clock.wall())))
        }
        return try outcome(of: event, by: WorkflowCoding())
    }

    private func sleep(_ name: String, _ duration: (SteadyClock) -> Duration) async throws {
        _ = try await nextEvent(.timer, name) { execution in
            let clock: SteadyClock = execution.worker.clock
            let due: Int64 = beginWait(.timer, name, for: duration(clock), in: execution) ?? RunTable.never
            if due > clock.now() { try await commit(in: execution) { try $0.park(until: due) } }
            return append(Event(kind: .timer, name: name))
        }
    }

    private func take(_ waits: [WorkflowWait], timeout: Duration?) async throws -> Event {
        let calls: [WorkflowCall] = waits.map(\.call)
        guard let first = calls.first else { throw interrupt(.stuck("wait(forFirstOf:) needs at least one choice")) }
        return try await nextEvent(among: calls) { execution in
            let until: Int64 = beginWait(first.kind, first.name, for: timeout, in: execution) ?? RunTable.never
            progress.pending?.alternativeSignals =
                calls.count == 1 ? nil : calls.filter { $0.kind == .signal }.map(\.name)
            let event: Event? = try await commit(in: execution) { try $0.takeFirst(of: waits, until: until) }
            guard let event else { throw interrupt(.parked) }
            return event
        }
    }

    private func value<Value>(of event: Event, among choices: [WorkflowChoice<Value>]) throws -> Value {
        let call = WorkflowCall(kind: event.kind, name: event.name)
        // `nextEvent` returns only the event of one of the choices.
        return try (choices.first { $0.wait.call == call } ?? choices[0]).value(event, self)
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

    /// Encodes `value` as JSON, and checks the worker's size limit if `execution` is given. If either fails, the run
    /// becomes stuck, and `role` describes the value in the error message.
    func stored(_ value: some Codable & Sendable, as role: String, in execution: WorkflowExecution?) throws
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
