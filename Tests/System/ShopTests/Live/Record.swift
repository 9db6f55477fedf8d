import ApusPrimitives

@testable import shop

/// The history of what the shop has acknowledged to the customers of a test.
final class Record: Sendable {
    struct Promise: Sendable {
        let order: String
        let card: TestCard
    }

    private struct State {
        var attempts: [String: Set<String>] = [:]
        var accepted: [String: Promise] = [:]
        var contradictions: [String] = []
        var loggedOut: [String] = []
        var retries = 0
        var responses = 0
        var isFinished = false
        var disturbances = 0
    }

    private let state = Locked(State())

    /// The accepted orders, by Idempotency-Key.
    var accepted: [String: Promise] { state.withLock { $0.accepted } }
    var contradictions: [String] { state.withLock { $0.contradictions } }
    /// Access tokens of sessions that have ended.
    var loggedOut: [String] { state.withLock { $0.loggedOut } }
    var retries: Int { state.withLock { $0.retries } }
    /// The number of responses so far.
    var responses: Int { state.withLock { $0.responses } }
    var isFinished: Bool { state.withLock { $0.isFinished } }

    /// The number of starts and ends of outages of the coordination store. During an outage, a logout may not reach
    /// every service.
    var disturbances: Int { state.withLock { $0.disturbances } }
    var isStoreDown: Bool { disturbances % 2 == 1 }

    /// Records the start or the end of an outage of the coordination store.
    func disturb() { state.withLock { $0.disturbances += 1 } }

    func finish() { state.withLock { $0.isFinished = true } }
    func countResponse() { state.withLock { $0.responses += 1 } }
    func retried() { state.withLock { $0.retries += 1 } }
    func order(of key: String) -> String? { state.withLock { $0.accepted[key]?.order } }

    /// Records that a customer tries to order with this key.
    func attempt(_ key: String, of email: String) {
        state.withLock { _ = $0.attempts[email, default: []].insert(key) }
    }

    /// Returns the number of different keys with which a customer has tried to order.
    func attempts(of email: String) -> Int { state.withLock { $0.attempts[email]?.count ?? 0 } }

    /// Records the order that the shop returned for a key.
    func accept(_ key: String, _ id: String, card: TestCard) {
        state.withLock { state in
            if let before = state.accepted[key]?.order, before != id {
                state.contradictions.append("\(key) has the orders \(before) and \(id)")
            }
            state.accepted[key] = Promise(order: id, card: card)
        }
    }

    func logOut(_ token: String) { state.withLock { $0.loggedOut.append(token) } }
    func contradict(_ text: String) { state.withLock { $0.contradictions.append(text) } }
}
