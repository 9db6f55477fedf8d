import ApusEtcdAPI
import ApusGRPC
import ApusKV

struct ControlOutcome: Sendable {
    var result: Result<ControlResponse, EtcdError>
    var revision: Revision
}

extension Result<ControlOutcome, EtcdError> {
    func applied() throws(EtcdError) -> (ControlResponse, Revision) {
        let outcome = try get()
        return (try outcome.result.get(), outcome.revision)
    }
}

enum ControlResponse: Sendable {
    case kv(CommandResponse)
    case auth(AuthResponse)
    case member(ClusterResponse)
    case alarm([AlarmTable.Alarm])
}

extension EtcdError {
    /// The error for a response whose kind does not match the command that was proposed.
    static let unexpectedResponse = EtcdError(.internalError, "etcdserver: unexpected response")
}
