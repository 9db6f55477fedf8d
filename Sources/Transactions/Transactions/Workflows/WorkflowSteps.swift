/// The durable operations of a workflow: steps, timers, signals and children. Call the object itself to run a step.
///
/// It is not `Sendable`: a workflow does one thing at a time, and uses children for concurrent work.
///
/// When a workflow has to wait, the waiting method throws an internal error to exit the workflow's code. The run is
/// replayed later. Let that error pass, by catching only `WorkflowError`. If the code catches the internal error too,
/// every further method throws it again, and the workflow's result is ignored.
public final class WorkflowSteps {
    typealias Event = WorkflowHistory.Event

    /// Workflow code that catches `Interruption`, and then calls this many more methods, is assumed to loop forever.
    static let maxCallsAfterInterruption = 10_000

    private struct Interruption: Error, CustomStringConvertible {
        let description = "the workflow is interrupted, and will be replayed: let this error pass"
    }

    /// The ID of the run.
    public let id: String
    let prefix: String
    let inputType: any Sendable.Type
    let storedInput: String
    var progress: WorkflowProgress
    private let execution: WorkflowExecution?
    private let end: (WorkflowDefinition.Pass) -> Void
    private let isEnded: Bool
    /// The history events that have not been replayed yet. Events of kind `.change` are kept in `changes` instead.
    private var recorded: ArraySlice<Event>
    private var changes: [String: Bool] = [:]
    private var occurrences: [String: Int] = [:]
    private var historyBytes: Int
    private var interruption: WorkflowDefinition.Ending?
    private var callsAfterInterruption = 0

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
        for event in history.events where event.kind == .change { changes[event.name] = true }
    }

    /// Whether the body is replaying its history. Use it only to avoid duplicate logs, never for the workflow's logic.
    public var isReplaying: Bool { !recorded.isEmpty || progress.pending != nil || execution == nil }

    /// Returns whether this run takes a newly added code path: `if step.changed("fraud-check") { … } else { … }`.
    ///
    /// A replay must repeat the run's earlier steps. So a run that passed this point under the old code gets false, and
    /// all other runs get true. A run always gets the same result for the same name.
    ///
    /// Once all runs that got false have ended, you can remove the call and its `else` branch.
    public func changed(_ name: String) -> Bool {
        let name = SagaState.message(name)
        if let known = changes[name] { return known }
        let isNew = recorded.isEmpty && progress.pending == nil && !isEnded && interruption == nil
        changes[name] = isNew
        if isNew { append(Event(kind: .change, name: name)) }
        return isNew
    }

    /// Replays the next event of the run's recorded history, which must match `kind` and `name`. If all recorded events
    /// have been replayed, calls `live` to perform the operation and produce a new event.
    func nextEvent(_ kind: Event.Kind, _ name: String, live: (WorkflowExecution) async throws -> Event) async throws
        -> Event
    {
        try await checkInterruption()
        if let next = upcoming, next != (kind, name) { throw interrupt(mismatch("asks for \(kind.named(name))", next)) }
        if let event = recorded.popFirst() { return event }
        guard let execution else { throw interrupt(.parked) }
        let settings = execution.worker.settings
        if let problem = WorkflowStore.violation(ofName: name) {
            throw interrupt(.stuck("the name of a \(kind) \(problem)"))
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

    /// Returns `<name>/<n>` for the nth call with this kind and name.
    func label(_ kind: Event.Kind, _ name: String) -> String {
        occurrences[kind.named(name), default: 0] += 1
        return "\(name)/\(occurrences[kind.named(name), default: 0])"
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
        callsAfterInterruption += 1
        if callsAfterInterruption == Self.maxCallsAfterInterruption {
            end(WorkflowDefinition.Pass(ending: .runaway, unsaved: progress))
            await withUnsafeContinuation { (_: UnsafeContinuation<Void, Never>) in }
        }
        throw Interruption()
    }

    func interrupt(_ ending: WorkflowDefinition.Ending) -> any Error {
        interruption = interruption ?? ending
        return Interruption()
    }

    /// Returns `ending` if the replay has consumed the whole history. If events are left, the workflow's code no longer
    /// matches its history, and the run gets stuck.
    func verified(_ ending: WorkflowDefinition.Ending) -> WorkflowDefinition.Ending {
        guard let next = upcoming else { return ending }
        return switch ending {
        case .failed(let error): mismatch("throws \"\(error)\"", next)
        case .startsOver: mismatch("starts over", next)
        default: mismatch("returns", next)
        }
    }

    /// Reports the outcome of this execution, once the workflow's body has returned or thrown.
    func finish(_ ending: WorkflowDefinition.Ending) {
        var ending = interruption ?? verified(ending)
        // If this task was cancelled, the body's error may be just a result of that. So do not record the run as
        // failed. `.abandoned` leaves it unfinished, and it is replayed later.
        if case .failed = ending, Task.isCancelled { ending = .abandoned(CancellationError()) }
        end(WorkflowDefinition.Pass(ending: ending, unsaved: progress))
    }

    private var upcoming: (kind: Event.Kind, name: String)? {
        recorded.first.map { ($0.kind, $0.name) } ?? progress.pending.map { ($0.kind, $0.name) }
    }

    private func mismatch(_ action: String, _ next: (kind: Event.Kind, name: String)) -> WorkflowDefinition.Ending {
        let location = "call \(recorded.startIndex + 1)"
        return .mismatch(
            "not deterministic: at \(location) the history has \(next.kind.named(next.name)), but the code \(action)")
    }
}
