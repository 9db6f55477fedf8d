import ApusPrimitives
import GRDB

/// Connections on which callers run single statements themselves. They never wait, neither for each other nor for a lock.
final class SQLiteShortReads: Sendable {
    private struct State {
        var idle: [DatabaseQueue] = []
        var unopened: Int
        var isClosed = false
    }

    private let path: String
    private let state: Locked<State>

    init(_ path: String, count: Int) {
        (self.path, state) = (path, Locked(State(unopened: count)))
    }

    /// On nil, the caller falls back to the reader threads, which wait if necessary and report errors.
    func rows(of query: SQLQuery, _ texts: SQLiteKeptTexts, maxBytes: Int) -> [SQLRow]? {
        guard query.purpose != .page, query.firstWord.word == "SELECT", let queue = take() else { return nil }
        defer {
            state.withLock { if !$0.isClosed { $0.idle.append(queue) } }
        }
        return try? queue.inDatabase { try SQLiteConnection($0, texts: texts, maxResultBytes: maxBytes).query(query) }
    }

    /// A connection that is in use is closed when its statement ends.
    func close() {
        let idle = state.withLock { state in
            (state.isClosed, state.unopened) = (true, 0)
            return exchange(&state.idle, with: [])
        }
        for queue in idle { try? queue.close() }
    }

    private func take() -> DatabaseQueue? {
        let (idle, mayOpen) = state.withLock { state -> (DatabaseQueue?, Bool) in
            guard state.idle.isEmpty, state.unopened > 0 else { return (state.idle.popLast(), false) }
            state.unopened -= 1
            return (nil, true)
        }
        guard mayOpen else { return idle }
        var configuration = Configuration()
        (configuration.readonly, configuration.label) = (true, "apus.sql.short")
        configuration.prepareDatabase { try SQLiteSetUp.prepare($0) }
        return try? DatabaseQueue(path: path, configuration: configuration)
    }
}
