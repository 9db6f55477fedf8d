import ApusEtcdAPI
import ApusGRPC
import ApusNode

extension EtcdError {
    /// What etcd tells a client when a node could not do its part.
    init(node error: any Error) {
        guard let error = error as? NodeError else {
            self =
                error is CancellationError ? .requestCancelled : EtcdError(.unknown, "\(error)")
            return
        }
        self =
            switch error.code {
            case .noLeader, .timeout, .answerLost: .timeout
            case .notLeader: .notLeader
            case .overloaded: .tooManyRequests
            case .invalidRequest: .requestTooLarge
            case .noSpace: .noSpace
            case .stopped, .failed: .stopped
            case .corrupt: .corrupt
            default: EtcdError(.unavailable, "etcdserver: \(error.message)")
            }
    }
}
