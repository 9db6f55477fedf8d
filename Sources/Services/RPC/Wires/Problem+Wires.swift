import ApusGRPC
import ApusResilience

extension Problem {
    /// What a caller is told of an error; nil for one that only the log may have.
    init?(answering error: any Error) {
        switch error {
        case let problem as Problem: self = problem
        case let failure as WireFailure: self = failure.problem
        case let error as GRPCError: self = Problem(error).received
        case let error as ResilienceError where error.code == .deadlineExceeded:
            self = .timeout("The deadline passed before there was a response.")
        default: return nil
        }
    }

    /// As its caller throws it: a handler that passes it on must not claim that its own call was not begun.
    package var received: Problem {
        var problem = self
        if problem.headers.removeValue(forKey: ServiceResponse.unprocessedHeader) != nil { problem.isBeforeWork = true }
        return problem
    }
}

/// A problem with its headers, which its own JSON leaves out.
struct WholeProblem: Codable {
    private let problem: Problem
    private let headers: [String: String]

    init(_ problem: Problem) { (self.problem, headers) = (problem, problem.headers) }

    var restored: Problem {
        var problem = problem
        problem.headers = headers
        return problem
    }
}
