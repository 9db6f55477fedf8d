import ApusRaft

protocol MachineHost: AnyObject {
    func apply(_ command: ArraySlice<UInt8>, at index: LogIndex, term: Term, for waiter: ProposalWaiter?)

    func serve(_ readers: [ReadWaiter])

    func applied(through index: LogIndex, term: Term)
    func restored(at index: LogIndex)
    func standingChanged(_ standing: Standing)
    func answer(_ request: [UInt8], _ reply: @escaping @Sendable (Result<[UInt8], NodeError>) -> Void)

    /// Copies the state, and returns a closure that writes the copy on another thread.
    func frozen() -> @Sendable (inout SnapshotOutput) throws -> Void

    /// Returns a closure that decodes a snapshot on another thread. Pass the decoded state machine to `install`.
    func restorer() -> @Sendable (inout SnapshotInput) throws -> any StateMachine

    func install(_ machine: any StateMachine)
}

final class TypedMachine<Machine: StateMachine>: MachineHost {
    private(set) var machine: Machine
    private let original: Machine
    private let observer: (any NodeObserver<Machine>)?

    init(_ machine: Machine, observer: (any NodeObserver<Machine>)?) {
        self.machine = machine
        self.observer = observer
        original = machine
    }

    func apply(_ command: ArraySlice<UInt8>, at index: LogIndex, term: Term, for waiter: ProposalWaiter?) {
        let result = machine.apply(command, at: index, term: term)
        if let waiter { unsafeDowncast(waiter, to: ResultWaiter<Machine.Answer>.self).succeed(result) }
    }

    func serve(_ readers: [ReadWaiter]) {
        // `seen` is a copy of `machine` that shares its storage. Keep the copy local: if it still existed when the next
        // command changes `machine`, that change would trigger a copy-on-write.
        let seen = Result<Machine, NodeError>.success(machine)
        for reader in readers { unsafeDowncast(reader, to: MachineReader<Machine>.self).finish(seen) }
    }

    func applied(through index: LogIndex, term: Term) {
        observer?.applied(machine, through: index, term: term)
    }

    func restored(at index: LogIndex) { observer?.restored(machine, at: index) }

    func standingChanged(_ standing: Standing) { observer?.standingChanged(standing) }

    func answer(_ request: [UInt8], _ reply: @escaping @Sendable (Result<[UInt8], NodeError>) -> Void) {
        guard let observer else {
            return reply(.failure(NodeError(.invalidRequest, "this node's application does not accept requests")))
        }
        observer.answer(request, reply)
    }

    func frozen() -> @Sendable (inout SnapshotOutput) throws -> Void {
        let copy = machine
        return { try copy.write(to: &$0) }
    }

    func restorer() -> @Sendable (inout SnapshotInput) throws -> any StateMachine {
        let original = original
        return { input in
            var machine = original
            try machine.restore(from: &input)
            return machine
        }
    }

    func install(_ machine: any StateMachine) {
        guard let machine = machine as? Machine else { preconditionFailure("a machine of another type was restored") }
        self.machine = machine
    }
}
