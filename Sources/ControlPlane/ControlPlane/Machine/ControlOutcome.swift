import ApusEtcdAPI
import ApusGRPC
import ApusKV

/// The result of a command, as returned to its proposer.
struct ControlAnswer: Sendable {
    var result: Result<ControlResponse, EtcdError>
    /// The store's revision after the command.
    var revision: Revision
}

extension Result<ControlAnswer, EtcdError> {
    /// Returns the response and the revision. Throws if the proposal or the command failed.
    func applied() throws(EtcdError) -> (ControlResponse, Revision) {
        let answer = try get()
        return (try answer.result.get(), answer.revision)
    }
}

enum ControlResponse: Sendable {
    case kv(CommandResponse)
    case auth(AuthResponse)
    case member(ClusterResponse)
    case alarm([AlarmBook.Alarm])
}

extension EtcdError {
    /// The response does not match the kind of command.
    static let unexpectedResponse = EtcdError(.internalError, "etcdserver: unexpected response")
}
