/// The durable operations of a workflow: steps, timers, signals and children. Call the object itself to run a step.
///
/// It is not `Sendable`: a workflow does one thing at a time, and uses children for concurrent work.
///
/// When a workflow has to wait, the waiting method throws an internal error to exit the workflow's code. The run is
/// replayed later. Let that error pass, by catching only `WorkflowError` and `WorkflowCancellation`. If the code
/// catches the internal error too, every further method throws it again, and the workflow's result is ignored.
public final class WorkflowSteps {
    typealias Event = WorkflowHistory.Event

    /// Workflow code that goes on after this many of its calls were interrupted or cancelled is assumed to loop forever.
    static let maxRejectedCalls: Int = 10_000

    private struct Interruption: Error, CustomStringConvertible {
        let description = "the workflow is interrupted, and will be replayed: let this error pass"
    }

    /// The ID of the run.
    public let id: String
    let prefix: String
    let inputType: any Sendable.Type
    let storedInput: String
    var progress: WorkflowProgress
    let execution: WorkflowExecution?
    let isEnded: Bool
    /// The history events that have not been replayed yet. Events of kind `.change` are kept in `changes` instead.
    var recorded: ArraySlice<Event>
    var changes: [String: Bool] = [:]
    /// The changes that the run has taken, and that this code has not asked for yet.
    var unaskedChanges: [String] = []
    /// The reason of a requested cancellation, which may not have reached the code yet.
    let cancelReason: String?
    /// The cancellation, from the point at which it has reached the code.
    var cancellation: WorkflowCancellation?
    var cleanUpDepth: Int = 0
    var undos: [Undo] = []
    private(set) var interruption: WorkflowDefinition.Ending?
    private let end: (WorkflowDefinition.Pass) -> Void
    private var occurrences: [String: Int] = [:]
    private var historyBytes: Int
    private var rejectedCalls: Int = 0

    init(
        _ history: WorkflowHistory, inputType: any Sendable.Type, execution: WorkflowExecution?,
        end: @escaping (WorkflowDefinition.Pass) -> Void
    ) {
        id = history.status.id
        storedInput = history.input
        prefix = history.status.prefix
        (self.inputType, self.execution, self.end) = (inputType, execution, end)
        isEnded = history.status.phase.isFinal
        progress = WorkflowProgress(position: history.events.count, pending: history.status.pending)
        recorded = history.events.filter { $0.kind != .change }[...]
        historyBytes = history.events.reduce(0) { $0 + $1.byteCount }
        cancelReason = history.status.cancelReason
        for event in history.events where event.kind == .change {
            changes[event.name] = true
            if event.value == Self.bindingChange { unaskedChanges.append(event.name) }
        }
    }

    /// Whether the body is replaying its history. Use it only to avoid duplicate logs, never for the workflow's logic.
    public var isReplaying: Bool { !recorded.isEmpty || progress.pending != nil || execution == nil }

    /// Replays the next event of the run's recorded history, which must match `kind` and `name`. If all recorded events
    /// have been replayed, calls `live` to perform the operation and produce a new event.
    func nextEvent(_ kind: Event.Kind, _ name: String, live: (WorkflowExecution) async throws -> Event) async throws
        -> Event
    {
        try await nextEvent(among: [WorkflowCall(kind: kind, name: name)], live: live)
    }

    /// Returns the next event like `nextEvent(_:_:live:)`, for a call with one or more alternatives.
    func nextEvent(among calls: [WorkflowCall], live: (WorkflowExecution) async throws -> Event) async throws -> Event {
        try await checkInterruption()
        try await checkCancellation(before: calls)
        try checkHistory(fits: calls)
        if let event = recorded.popFirst() { return event }
        guard let execution else { throw interrupt(.parked) }
        let settings = execution.worker.settings
        for call in calls {
            guard let problem = WorkflowStore.violation(ofName: call.name) else { continue }
            throw interrupt(.stuck("the name of a \(call.kind) \(problem)"))
        }
        guard progress.position + progress.events.count < settings.maxHistoryEvents,
            historyBytes < settings.maxHistoryBytes
        else {
            let size = "\(progress.position + progress.events.count) events and \(historyBytes) bytes"
            let advice = "use startOver(with:), or raise maxHistoryEvents or maxHistoryBytes"
            throw interrupt(.stuck("the history is full, with \(size): \(advice)"))
        }
        return try await live(execution)
    }

    /// Makes the run stuck unless one of `calls` is next in its history, or the code may continue the history with them.
    func checkHistory(fits calls: [WorkflowCall]) throws {
        if let next = upcoming, !calls.contains(next) {
            throw interrupt(mismatch(calls.first.map { "asks for \($0)" } ?? "starts over", next))
        }
        if recorded.isEmpty { try checkChanges() }
    }

    /// Makes the run stuck if it has taken a branch that this code does not know. Call it at the end of the history.
    func checkChanges() throws {
        if let unknownChange { throw interrupt(unknownChange) }
    }

    /// Returns `<name>/<n>` for the nth call with this kind and name.
    func label(_ kind: Event.Kind, _ name: String) -> String { label(kind.named(name), name) }

    /// Returns `<name>/<n>` for the nth use of `counter`.
    func label(_ counter: String, _ name: String) -> String {
        occurrences[counter, default: 0] += 1
        return "\(name)/\(occurrences[counter, default: 0])"
    }

    @discardableResult func append(_ event: Event) -> Event {
        progress.events.append(event)
        progress.pending = nil
        historyBytes += event.byteCount
        return event
    }

    /// Commits the unsaved `progress` together with `change`. Throws `Interruption` if the run must wait or stop.
    @discardableResult func commit(
        in execution: WorkflowExecution, _ change: (@Sendable (WorkflowRow) throws -> WorkflowRow.Transition)?
    ) async throws -> Event? {
        let transition: WorkflowRow.Transition
        do {
            transition = try await execution.write(progress, change)
        } catch let error as WorkflowError {
            throw interrupt(.stuck(error.message))
        } catch {
            throw interrupt(.abandoned(error))
        }
        return try didCommit(transition)
    }

    /// Notes that `progress` is saved, and returns the event that the transaction has added, if any.
    func didCommit(_ transition: WorkflowRow.Transition) throws -> Event? {
        guard case .continues(let event) = transition else { throw interrupt(.parked) }
        if let event { append(event) }
        progress.position += progress.events.count
        progress.events = []
        return event
    }

    func decoded<Value>(_ json: String, by coding: WorkflowCoding<Value>, of source: String) throws -> Value {
        do {
            return try coding.decode(json)
        } catch {
            throw interrupt(.mismatch("cannot decode \(source) as \(Value.self): \(error)"))
        }
    }

    func outcome<Value>(of event: Event, by coding: WorkflowCoding<Value>) throws -> Value {
        if let code = event.errorCode { throw WorkflowError(code, event.error ?? "") }
        return try decoded(event.value ?? "null", by: coding, of: event.kind.named(event.name))
    }

    func checkInterruption() async throws {
        guard interruption != nil else { return }
        await countRejectedCall()
        throw Interruption()
    }

    /// Never returns if the code seems to catch every error in an endless loop.
    func countRejectedCall() async {
        rejectedCalls += 1
        guard rejectedCalls == Self.maxRejectedCalls else { return }
        end(WorkflowDefinition.Pass(ending: .runaway, unsaved: progress))
        await withUnsafeContinuation { (_: UnsafeContinuation<Void, Never>) in }
    }

    func interrupt(_ ending: WorkflowDefinition.Ending) -> any Error {
        interruption = interruption ?? ending
        return Interruption()
    }

    /// Returns `ending` if the replay has consumed the whole history. If events are left, the workflow's code no longer
    /// matches its history, and the run gets stuck.
    func verified(_ ending: WorkflowDefinition.Ending) -> WorkflowDefinition.Ending {
        guard let next = upcoming else { return unknownChange ?? ending }
        return switch ending {
        case .failed(let error): mismatch("throws \"\(error)\"", next)
        case .startsOver: mismatch("starts over", next)
        default: mismatch("returns", next)
        }
    }

    /// Reports the outcome of this execution, once the workflow's body has returned or thrown.
    func finish(_ result: Result<String, any Error>) {
        var ending: WorkflowDefinition.Ending
        switch (result, cancellation) {
        case (.success, let cancellation?), (.failure(is WorkflowCancellation), let cancellation?):
            ending = .cancelled(reason: cancellation.reason)
        case (.success(let output), nil): ending = .completed(output: output)
        case (.failure(let error), _): ending = .failed(SagaState.message(of: error))
        }
        ending = interruption ?? verified(ending)
        // If this task was cancelled, the body's error may be just a result of that. So do not record the run as
        // failed. `.abandoned` leaves it unfinished, and it is replayed later.
        if case .failed = ending, Task.isCancelled { ending = .abandoned(CancellationError()) }
        end(WorkflowDefinition.Pass(ending: ending, unsaved: progress))
    }

    private var upcoming: WorkflowCall? {
        recorded.first.map { WorkflowCall(kind: $0.kind, name: $0.name) }
            ?? progress.pending.map { WorkflowCall(kind: $0.kind, name: $0.name) }
    }

    private var unknownChange: WorkflowDefinition.Ending? {
        unaskedChanges.first.map {
            .mismatch(
                "not deterministic: the history has \(Event.Kind.change.named($0)), but the code calls neither "
                    + "`changed` nor `retireChange` with that name")
        }
    }

    private func mismatch(_ action: String, _ next: WorkflowCall) -> WorkflowDefinition.Ending {
        .mismatch(
            "not deterministic: at call \(recorded.startIndex + 1) the history has \(next), but the code \(action)")
    }
}
