import ApusPrimitives
import ApusSQL

/// The texts of the statements that have recently been slow to read, and so must not share a round trip with others.
///
/// The server sends all results of a round trip together, so a slow one casts suspicion on all of its statements. Each is
/// cleared as soon as it has been quick alone.
final class SlowReads: Sendable {
    private struct State {
        var texts: Set<String> = []
        /// The shortest round trip so far, which stands for the distance to the server.
        var latency: Duration?
    }

    /// The limits for a round trip, apart from the latency. Between them, the verdict on a statement stays as it is.
    private static let quick: Duration = .milliseconds(20)
    private static let slow: Duration = .milliseconds(100)
    /// At this number of texts, all are forgotten.
    private static let maxCount: Int = 256

    private let state: Locked<State> = Locked(State())

    func contains(_ query: SQLQuery) -> Bool {
        state.withLock { !$0.texts.isEmpty && $0.texts.contains(query.paddingLists().sql) }
    }

    func note(_ replies: [PostgresReply], took duration: Duration) {
        state.withLock { state in
            let latency: Duration = min(state.latency ?? duration, duration)
            state.latency = latency
            if duration - latency > Self.slow {
                if state.texts.count >= Self.maxCount { state.texts = [] }
                state.texts.formUnion(replies.compactMap(\.statement))
            } else if duration - latency < Self.quick, !state.texts.isEmpty {
                state.texts.subtract(replies.filter(\.hasSucceeded).compactMap(\.statement))
            }
        }
    }
}
