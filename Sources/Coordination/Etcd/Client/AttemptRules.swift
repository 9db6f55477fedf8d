import ApusEtcdAPI
import ApusGRPC

enum NextAttempt: Hashable {
    /// Report the error to the caller.
    case none
    /// Retry at the next endpoint, because this one is unreachable or has no leader.
    case elsewhere
    /// Retry at the same endpoint after a backoff.
    case again
    /// Authenticate again, and retry.
    case withNewToken

    /// - Parameter hasUser: whether the client has a name and a password with which to get a token.
    init(after error: GRPCError, effect: EtcdMethod.Effect, hasUser: Bool) {
        let known = EtcdError(error.code, error.message)
        if known == .invalidAuthToken || known == .userEmpty {
            self = hasUser ? .withNewToken : .none
        } else if known == .oldAuthRevision {
            // Without a user, a certificate identifies the client. Roles have changed, and a retry sees the new ones.
            self = hasUser ? .withNewToken : .again
        } else if known.message == EtcdError.notSupportedForLearner.message {
            // Compares the message, because etcd 3.6 uses a different code.
            self = .elsewhere
        } else if known.message == EtcdError.tooManyRequests.message {
            // Compares the message, because etcd does not preserve this error's code.
            self = .again
        } else if effect == .once && error.mayHaveRun {
            self = .none
        } else {
            switch error.code {
            case .unavailable: self = .elsewhere
            // The attempt timed out or was reset. The deadline of the whole call is checked before the next attempt.
            case .deadlineExceeded, .cancelled: self = effect == .none ? .elsewhere : .none
            case .unknown, .internalError:
                self = known == .proposalDropped || error.reach != .answered ? .elsewhere : .none
            default: self = .none
            }
        }
    }
}

extension GRPCError {
    var mayHaveRun: Bool {
        switch reach {
        case .notSent, .refused: return false
        case .unknown: return true
        case .answered:
            switch code {
            case .unavailable, .unknown, .internalError, .cancelled, .deadlineExceeded, .dataLoss, .aborted:
                // The server returns these before it proposes the request.
                let rejections = [
                    EtcdError.noLeader, .proposalDropped, .unhealthy, .notSupportedForLearner, .tooManyRequests,
                ]
                return !rejections.contains { $0.message == message }
            default: return false
            }
        }
    }
}

extension EtcdError {
    /// A Raft error that etcd passes on: there was no leader to propose to.
    static let proposalDropped = EtcdError(.unknown, "raft proposal dropped")
}
