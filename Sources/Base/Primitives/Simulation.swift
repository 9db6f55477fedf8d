/// The simulator that replaces threads, sockets and shared servers while `App.explore` runs.
package enum Simulation {
    /// The simulator; nil outside a simulation. Each module casts it to the protocol that it needs.
    // Safe: only the one thread of a simulation sets it, in a process that runs nothing else.
    nonisolated(unsafe) package static var world: AnyObject?
}
