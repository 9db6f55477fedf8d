import ApusPrimitives
import ApusSQL
import Dispatch

/// One run of a body on a thread of its own, so that a group can serve many bodies together and need not wait for any.
///
/// A run rehearses until it needs the session: it gets rows of the state before its group, and its writes are only
/// recorded. That state is a real one, and whatever the body sees later follows from a session on which all that it has
/// seen was confirmed. So no body sees an impossible state, although its run may be discarded.
// Safe: `record`, `latest`, `later` and `gathered` are used by the body's thread, and by a group only while the run is waiting or has ended.
final class BodyRun: @unchecked Sendable {
    enum Need {
        case rows(SQLQuery)
        case table(String)
        case session
    }

    enum Phase {
        case computing(since: ContinuousClock.Instant)
        case waiting(Need)
        case usingSession
        case ended((any Error)?)
    }

    private enum Access {
        case rehearsal
        case session(BodyGroup)
        /// Its statements throw, and its result is ignored.
        case revoked
    }

    private struct State {
        var phase: Phase = .computing(since: .now)
        var access: Access = .rehearsal
        var rows: [SQLRow]?
        /// Called when the run next waits or ends.
        var onStop: [@Sendable () -> Void] = []
        var needsExclusiveTurn: Bool = false
    }

    private static let discarded = SQLError(.conflict, "this run of the transaction was discarded")

    var record = BodyRecord()
    /// The statement that the body has begun last.
    var latest: SQLQuery?
    /// Its statements of `executeLater`, which the owner of its group sends; nil if they are part of its record instead.
    var later: [SQLQuery]?
    /// Its items of `SQLGathering`, which the owner of its group writes.
    var gathered: [SQLGathered] = []
    /// Whether it waits for each write, so that an error is thrown by the statement that has caused it.
    let isEager: Bool
    let isBesideTurn: Bool
    /// The migrations that its group's session knew to be applied.
    let appliedMigrations: [(group: String, name: String)]
    let notes: RehearsalNotes
    private let state: Locked<State> = Locked(State())
    private let bell = DispatchSemaphore(value: 0)

    private init(on session: PostgresSession, isEager: Bool) {
        self.isEager = isEager
        isBesideTurn = session.isBesideTurn
        notes = session.notes
        appliedMigrations = session.appliedMigrations
    }

    /// - Parameter isAtItsPlace: whether it gets the session immediately, instead of rehearsing.
    static func start(_ body: @escaping SQLBody, in group: BodyGroup, isAtItsPlace: Bool, isEager: Bool) -> BodyRun {
        let run = BodyRun(on: group.session, isEager: isEager)
        if group.isInner { run.later = [] }
        if isAtItsPlace { run.grant(group) }
        Task(executorPreference: BodyThreads.shared) {
            var thrown: (any Error)?
            do { if !run.isRevoked { try PostgresConnection.lend(run, to: body) } } catch { thrown = error }
            run.stop(at: .ended(thrown))
        }
        return run
    }

    var phase: Phase { state.withLock { $0.phase } }
    var isRevoked: Bool { state.withLock { if case .revoked = $0.access { true } else { false } } }
    var needsExclusiveTurn: Bool { state.withLock { $0.needsExclusiveTurn } }
    var hasEnded: Bool { if case .ended = phase { true } else { false } }

    var isStopped: Bool {
        switch phase {
        case .waiting, .ended: true
        case .computing, .usingSession: false
        }
    }

    /// Calls `action` as soon as the run is waiting or has ended, which may be now.
    func whenStopped(_ action: @escaping @Sendable () -> Void) {
        let isStopped: Bool = state.withLock { state in
            switch state.phase {
            case .waiting, .ended: return true
            case .computing, .usingSession: state.onStop.append(action)
            }
            return false
        }
        if isStopped { action() }
    }

    /// Continues a rehearsal that is waiting for rows, or for the facts of a table.
    func proceed(with rows: [SQLRow]) { change { $0.rows = rows } }

    /// Lets the body use the session of `group`, to which its record has been sent.
    func grant(_ group: BodyGroup) { change { $0.access = .session(group) } }

    /// Makes the body's statements throw. It must not be using the session.
    func revoke() { change { $0.access = .revoked } }

    /// Takes the session away from a body that has been computing for longer than `limit`, and returns whether it did.
    ///
    /// - Parameter replayLimit: the limit for a body with a complete record, which goes on rehearsing; nil to revoke it too.
    func interrupt(after limit: Duration, replayLimit: Duration?) -> Bool {
        state.withLock { state in
            guard case .computing(let since) = state.phase else { return false }
            // With the session, a body changes its record only while it is `usingSession`.
            if case .session = state.access, let replayLimit, record.isComplete {
                guard .now - since > replayLimit else { return false }
                state.access = .rehearsal
                return true
            }
            guard .now - since > limit else { return false }
            state.access = .revoked
            return true
        }
    }

    private func change(_ change: (inout State) -> Void) {
        let wakes: Bool = state.withLock { state in
            change(&state)
            guard case .waiting = state.phase else { return false }
            state.phase = .computing(since: .now)
            return true
        }
        if wakes { bell.signal() }
    }

    private func stop(at phase: Phase) {
        let actions: [@Sendable () -> Void] = state.withLock { state in
            state.phase = phase
            // The group refers to this run.
            if case .session = state.access { state.access = .rehearsal }
            return exchange(&state.onStop, with: [])
        }
        for action in actions { action() }
    }
}

/// The methods that the body's connection calls. Those for a rehearsal return nil if the statement needs the session.
extension BodyRun {
    var isRehearsing: Bool { state.withLock { if case .rehearsal = $0.access { true } else { false } } }

    func rehearse(read query: SQLQuery) -> [SQLRow]? {
        guard isRehearsing, !record.hasWrites, record.hasRoom, query.resultBound == .limit,
            case .read(let selection) = notes.shape(of: query), !notes.avoids(query), let rows = wait(for: .rows(query))
        else { return nil }
        record.append(.read(query, rows: rows))
        if let selection { record.note(selection, of: query, count: rows.count) }
        return rows
    }

    func rehearse(write query: SQLQuery) -> Int? {
        guard isRehearsing, record.hasRoom, !notes.avoids(query) else { return nil }
        let shape: StatementShape = notes.shape(of: query)
        guard let name = shape.table,
            let table = notes.facts(of: name) ?? wait(for: .table(name)).flatMap({ _ in notes.facts(of: name) })
        else { return nil }
        func number(_ query: SQLQuery) -> Int? { try? wait(for: .rows(query))?.first?.decode(at: 0) }
        let count: Int? =
            switch record.count(of: query, shape, in: table) {
            case .fixed(let count): count
            case .matching(let query): number(query)
            case .absent(let query): number(query).map { 1 - min($0, 1) }
            case nil: nil
            }
        if let count { record.append(.write(query, count: count)) }
        return count
    }

    func rehearse(blind queries: [SQLQuery]) -> Bool {
        guard isRehearsing, record.hasRoom else { return false }
        record.append(.blind(queries))
        return true
    }

    /// Waits for the body's place in its group, and runs `operation` there.
    ///
    /// - Throws: also if the session has contradicted this body or an earlier one, and then the body does not see the result.
    func withSession<Value>(_ operation: (BodyGroup) throws -> Value) throws -> Value {
        let group: BodyGroup = try enterSession()
        let result = Result { try operation(group) }
        if !record.hasRoom { record.abandon() }
        let isValid: Bool = group.confirmReceived()
        state.withLock { state in
            state.phase = .computing(since: .now)
            if !isValid { state.access = .revoked }
        }
        guard isValid else { throw Self.discarded }
        return try result.get()
    }

    /// Ends this run, for a body that must use the session without any supervision.
    func demandExclusiveTurn() {
        state.withLock { state in
            state.needsExclusiveTurn = true
            state.access = .revoked
        }
    }

    private func enterSession() throws -> BodyGroup {
        while true {
            let access: Access = state.withLock { state in
                if case .session = state.access { state.phase = .usingSession }
                return state.access
            }
            switch access {
            case .session(let group): return group
            case .revoked: throw Self.discarded
            case .rehearsal: _ = wait(for: .session)
            }
        }
    }

    /// Returns nil once the rehearsal is over.
    private func wait(for need: Need) -> [SQLRow]? {
        let actions: [@Sendable () -> Void]? = state.withLock { state in
            guard case .rehearsal = state.access else { return nil }
            state.phase = .waiting(need)
            return exchange(&state.onStop, with: [])
        }
        guard let actions else { return nil }
        for action in actions { action() }
        bell.wait()
        return state.withLock { $0.rows.take() }
    }
}
