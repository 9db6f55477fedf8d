package import ApusCoordination
import ApusEtcdAPI
package import ApusGRPC
import ApusPrimitives

extension CoordinationError.Code {
    /// The user lacks the permission.
    package static let permissionDenied = Self(rawValue: "permission denied")
    /// The user name or password is wrong.
    package static let unauthenticated = Self(rawValue: "unauthenticated")
}

extension CoordinationError {
    /// Converts an error of `EtcdClient`.
    ///
    /// - Parameter isWrite: whether the call was a write, which may have taken effect unless the error rules that out.
    package init(_ error: GRPCError, isWrite: Bool) {
        let code = Code(error)
        let mayHaveHappened = isWrite && error.mayHaveRun
        var message = error.message
        if message.hasPrefix("etcdserver: ") { message.removeFirst("etcdserver: ".count) }
        let passes: Set<Code> = [.unavailable, .timeout, .overloaded]
        self.init(
            code, message, retry: passes.contains(code) ? .after(.milliseconds(100)) : .never,
            mayHaveHappened: mayHaveHappened, cause: error)
    }
}

extension CoordinationError.Code {
    fileprivate init(_ error: GRPCError) {
        let known = EtcdError(error.code, error.message)
        if let code = Self.known[known] {
            self = code
            return
        }
        self =
            switch error.code {
            case .deadlineExceeded: .timeout
            case .resourceExhausted: .overloaded
            case .permissionDenied: .permissionDenied
            case .unauthenticated: .unauthenticated
            case .dataLoss: .corrupt
            case .invalidArgument, .failedPrecondition, .outOfRange, .notFound, .alreadyExists, .unimplemented:
                .invalidRequest
            default: .unavailable
            }
    }

    private static let known: [EtcdError: Self] = [
        .compacted: .compacted, .futureRevision: .futureRevision, .leaseNotFound: .leaseNotFound,
        .leaseExists: .leaseExists, .keyNotFound: .keyNotFound, .noSpace: .noSpace,
        .authenticationFailed: .unauthenticated,
        .userEmpty: .unauthenticated, .timeout: .timeout, .timeoutDueToLeaderFailure: .timeout,
        .timeoutDueToLostConnection: .timeout, .oldAuthRevision: .unavailable,
    ]
}
