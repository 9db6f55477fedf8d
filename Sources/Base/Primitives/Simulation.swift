/// The simulator that replaces threads, sockets and shared servers while `App.explore` runs.
package enum Simulation {
    /// Nil in every other process. Each module casts it to the protocol of its own seam.
    // Safe: only the one thread of a simulation sets it, in a process that runs nothing else.
    nonisolated(unsafe) package static var world: AnyObject?
}
