import ApusEtcdAPI
import ApusGRPC
import ApusKV

/// What a command came to, on the node that proposed it.
struct ControlAnswer: Sendable {
    var result: Result<ControlResponse, EtcdError>
    /// Of the store, after the command.
    var revision: Revision
}

extension Result<ControlAnswer, EtcdError> {
    /// What a command came to, and the store's revision after it.
    ///
    /// - Throws: why it was not applied; what it came to, when that is an error.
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
    /// A command came to what another kind of command comes to.
    static let unexpectedResponse = EtcdError(.internalError, "etcdserver: unexpected response")
}
