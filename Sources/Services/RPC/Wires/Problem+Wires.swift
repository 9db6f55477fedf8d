import ApusGRPC
import ApusResilience

extension Problem {
    /// Converts a handler's error to the `Problem` to send to the client. Returns nil for an unexpected error, whose
    /// text may be private. The server then sends a generic 500 instead.
    init?(answering error: any Error) {
        switch error {
        case let problem as Problem: self = problem
        case let failure as WireFailure: self = failure.problem
        case let error as GRPCError: self = error.receivedProblem
        case let error as ResilienceError where error.code == .deadlineExceeded:
            self = .timeout("The deadline passed before there was a response.")
        default: return nil
        }
    }

    static func undecodable(_ reason: any Error) -> Problem {
        .badGateway("The response of another service could not be decoded: \(reason).")
    }

    static func notSent(_ detail: String, policy: String, retryAfter: Duration?) -> Problem {
        var problem = Problem.unavailable(detail, policy: policy, retryAfter: retryAfter)
        problem.isBeforeWork = true
        return problem.markedAsNotSent
    }

    /// A copy of this problem, marked to show that the request was never sent. Sagas and workflows do not count such a
    /// failure against a step's `maxAttempts`, unless the service stays unreachable for a long time.
    var markedAsNotSent: Problem {
        var problem = self
        problem.wasNotSent = true
        return problem
    }
}

/// A `Problem` together with its HTTP headers, which the JSON of a `Problem` leaves out.
struct WholeProblem: Codable {
    /// The type name under which an actor's reply reports a thrown `Problem`. It is part of the protocol, and so
    /// does not follow the type's module.
    static let typeName: String = "ApusRPC.Problem"

    private let problem: Problem
    private let headers: [String: String]

    init(_ problem: Problem) { (self.problem, headers) = (problem, problem.headers) }

    var restored: Problem {
        var problem = problem
        problem.headers = headers
        return problem
    }
}
