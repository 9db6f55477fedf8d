/// The data model of the simulated clients: a number under each key. This is the sequential specification that a
/// history is checked against, and the simulated state machines run it too.
package enum Register {
    package enum Input: Hashable, Sendable {
        case read
        /// Returns 0, so that only reads reveal the order of two such writes.
        case write(UInt64)
        /// Mixes this value into the number, and returns the result. A lost or duplicated update shows in every later
        /// output.
        case mix(UInt64)
    }

    /// Returns the new state and the output of applying `input` to `state`.
    package static func apply(_ input: Input, to state: UInt64) -> (state: UInt64, output: UInt64) {
        switch input {
        case .read: return (state, state)
        case .write(let value): return (value, 0)
        case .mix(let value):
            var mixture = Fingerprint(state)
            mixture.mix(value)
            return (mixture.value, mixture.value)
        }
    }
}
