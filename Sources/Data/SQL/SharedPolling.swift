/// A database whose idle users need not poll it, because one query of the process does that for all its databases.
package protocol SharedPolling: Sendable {
    /// Returns a boolean expression of PostgreSQL, in which each table is qualified with the given schema.
    typealias Condition = @Sendable (_ schema: String) -> SQLQuery

    var sharesPoll: Bool { get }

    /// Returns when a later poll has found the condition true or has failed, or when the task is cancelled.
    func wait(until condition: @escaping Condition) async
}

extension SQLDatabase {
    /// Nil if the caller has to poll by itself.
    package var sharedPoll: (any SharedPolling)? { (self as? any SharedPolling).flatMap { $0.sharesPoll ? $0 : nil } }
}
