import ApusEtcdAPI
import ApusGRPC
import ApusNode

extension EtcdError {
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

    static func asStatus<Value>(_ body: () async throws -> Value) async throws -> Value {
        do {
            return try await body()
        } catch let error as EtcdError {
            throw error.status
        }
    }
}
