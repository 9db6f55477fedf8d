/// Decides whether a history of registers is linearizable: whether every operation can be given a moment between its
/// call and its return, so that a single register would have returned the same outputs.
///
/// Uses the search of Wing and Gong ("Testing and verifying concurrent objects", 1993) with the memoization of Lowe
/// ("Testing for linearizability", 2017), as Porcupine does. Each key is checked separately, since linearizability is
/// local (Herlihy and Wing).
package struct LinearizabilityChecker {
    package enum Verdict: Hashable, Sendable {
        case linearizable
        /// No order explains the outputs of `key`: every order fails by the time that `operation` returns.
        case violated(key: Int, operation: Operation)
        /// The search of `key` was given up after `stepLimit` steps.
        case unknown(key: Int)
    }

    /// Bounds the search for one key: the problem is NP-complete.
    package var stepLimit: Int

    package init(stepLimit: Int = 1_000_000) {
        self.stepLimit = stepLimit
    }

    /// A violation on any key takes precedence over an `unknown` verdict.
    package func check(_ history: [Operation]) -> Verdict {
        var byKey: [Int: [Operation]] = [:]
        for operation in history where !(operation.output == nil && operation.input == .read) {
            byKey[operation.key, default: []].append(operation)
        }
        var unknown: Verdict?
        for (key, operations) in byKey.sorted(by: { $0.key < $1.key }) {
            var search = LinearizationSearch(operations)
            switch search.run(stepLimit: stepLimit) {
            case .found: continue
            case .impossible(let operation): return .violated(key: key, operation: operation)
            case .gaveUp: unknown = unknown ?? .unknown(key: key)
            }
        }
        return unknown ?? .linearizable
    }
}
