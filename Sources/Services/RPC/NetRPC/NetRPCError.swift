import ApusResilience

struct NetRPCError: Error, Equatable {
    let text: String

    init(_ text: String) { self.text = text.isEmpty ? "unspecified error" : text }

    /// Converts a handler's error. The details of unexpected errors are hidden from the caller.
    init(thrown error: any Error) {
        switch error {
        case let error as NetRPCError: self = error
        case let problem as Problem: self.init(problem.detail ?? problem.title)
        case is CancellationError: self.init("the call was cancelled")
        case let error as ResilienceError: self.init(error.message)
        default: self.init(Problem.internalError().detail!)
        }
    }

    /// Returns whether a handler's error is a normal outcome of a call. The server logs only the other errors.
    static func isExpected(_ error: any Error) -> Bool {
        error is Problem || error is CancellationError || error is ResilienceError
    }

    var problem: Problem {
        text.hasPrefix("rpc: can't find ") ? .notFound(text) : Problem(status: 500, detail: text)
    }

    /// Returns the error for an unknown method or service, with the same message as Go's `rpc.Server`.
    static func missing(_ method: String, hasService: Bool) -> NetRPCError {
        guard method.contains(".") else { return NetRPCError("rpc: service/method request ill-formed: \(method)") }
        return NetRPCError("rpc: can't find \(hasService ? "method" : "service") \(method)")
    }
}
