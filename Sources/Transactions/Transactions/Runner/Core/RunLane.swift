/// The due runs of one kind, priority and tenant. They start in the order of their due times, and lanes take turns.
package struct RunLane: Hashable, Sendable {
    /// The tenant under which runs with large states wait for memory, so that no search has to pass them.
    static let largeStates: String = "apus.large"

    /// The name of the saga, workflow or job.
    let name: String
    var priority: Int = 0
    var tenant: String = ""
}

/// A due run that is not claimed.
struct RunCandidate: Sendable {
    let id: String
    let lane: RunLane
    /// In milliseconds since 1970.
    let dueAt: Int64
    /// The size of the state that the run needs in memory.
    var bytes: Int = 0
}
