import ApusPrimitives

/// The gateways of a shop, as somebody uses them who goes to the next one when there is no answer.
final class Doors: Sendable {
    private let state: Locked<(urls: [String], current: Int, turns: Int)>

    /// - Parameter first: the index of the one to begin with.
    init(_ urls: [String], first: Int = 0) {
        state = Locked((urls, first % urls.count, 0))
    }

    var url: String { state.withLock { $0.urls[$0.current] } }

    /// How often another one had to be used.
    var turns: Int { state.withLock { $0.turns } }

    func replace(_ urls: [String]) { state.withLock { $0 = (urls, 0, $0.turns) } }

    /// No answer came from `url`.
    func turn(from url: String) {
        state.withLock { state in
            guard state.urls.count > 1, state.urls[state.current] == url else { return }
            state.current = (state.current + 1) % state.urls.count
            state.turns += 1
        }
    }
}
