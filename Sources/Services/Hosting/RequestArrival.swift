import ApusObservability
import ApusPrimitives
import ApusRPC
import ApusResilience
import HTTPTypes

/// What a request's head says about it: its route, and its deadline, trace and priority.
struct RequestArrival: Sendable {
    let match: RouteMatch
    let start: MonotonicTime
    let deadline: Deadline
    /// Whether the caller set a very short timeout. If so, missing the deadline does not count as a sign of overload.
    let isHurried: Bool
    /// Whether the request bypasses Hummingbird's request loop. It then has a task of its own, which the connection
    /// cancels at the deadline, and its whole body.
    var isDirect: Bool = false
    let priority: RequestPriority
    var trace: TraceContext

    /// - Parameter timeout: the host's limit for handling the request. A deadline header can only shorten it.
    init(_ match: RouteMatch, _ fields: HTTPFields, at start: MonotonicTime, timeout: Duration) {
        var (parent, parents, states) = ("", 0, [String]())
        var (milliseconds, priority) = (String?.none, String?.none)
        for field in fields {
            switch field.name.canonicalName {
            case TraceContext.parentHeader:
                parent = field.value
                parents += 1
            case TraceContext.stateHeader: states.append(field.value)
            case Deadline.headerName: milliseconds = milliseconds ?? field.value
            case RequestPriority.headerName: priority = priority ?? field.value
            default: break
            }
        }
        let own = Deadline(after: timeout, from: start)
        self.start = start
        deadline = milliseconds.flatMap { Deadline(headerValue: $0, at: start) }.map { min($0, own) } ?? own
        isHurried = deadline.remaining(at: start) < min(ServiceResponder.minFairTimeout, timeout)
        self.match = match
        self.priority = priority.flatMap { RequestPriority(headerValue: $0.lowercased()) } ?? .normal
        // Continue the caller's trace, or start a new one. This does what `TraceContext.received` does, but faster.
        trace = (parents == 1 ? TraceContext(traceparent: parent, tracestate: states)?.child() : nil) ?? .root()
    }
}
