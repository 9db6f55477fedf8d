import ApusPrimitives

/// The methods of the components that a process has built, by which it recognizes a call to the wrong peer.
///
/// It knows nothing about a component that runs only in other processes.
struct ServedMethods: Sendable {
    private struct Call: Equatable {
        let method: String
        let peer: String
        let origin: String
    }

    private struct State {
        var methods: [String: Set<String>] = [:]
        /// The declared calls whose peer is not built yet.
        var unchecked: [Call] = []
    }

    private let state: Locked<State> = Locked(State())

    /// Notes that a saga's step of `origin` calls `method`. `add` checks the call once both components are built.
    func require(_ method: String, at peer: String, for origin: String) {
        let call = Call(method: method, peer: peer, origin: origin)
        state.withLock { if !$0.unchecked.contains(call) { $0.unchecked.append(call) } }
    }

    /// Adds the methods of a component that has been built.
    ///
    /// - Throws: `AppError` if a step calls a built component that does not serve it.
    func add(_ methods: [String], of component: String) throws {
        let wrong: Call? = state.withLock { state in
            // A partition has all methods of its front, and some more.
            state.methods[component, default: []].formUnion(methods)
            let known: [String: Set<String>] = state.methods
            defer { state.unchecked.removeAll { known[$0.peer] != nil } }
            return state.unchecked.first { known[$0.peer]?.contains($0.method) == false }
        }
        guard let wrong else { return }
        throw AppError(
            "a saga of \(wrong.origin) calls the step '\(wrong.method)' at \(wrong.peer), which does not serve it; "
                + "pass the peer that does, or add `app.serve` to \(wrong.peer)")
    }

    /// Returns whether this program's `component` is known not to have the method.
    func lacks(_ method: String, at component: String) -> Bool {
        state.withLock { $0.methods[component]?.contains(method) == false }
    }
}
