import ApusEtcdAPI
import ApusNode

extension LeaseManager {
    /// Serves a member's lease request on the leader's event loop.
    ///
    /// It replies only after a linearizable read. Otherwise it could report an already revoked lease as alive.
    func handle(_ request: [UInt8], _ reply: @escaping @Sendable (Result<[UInt8], NodeError>) -> Void) {
        guard let node else { return reply(.failure(NodeError(.stopped, "the node has stopped"))) }
        guard let request = try? LeaderRequest(decoding: request) else {
            return reply(.failure(NodeError(.invalidRequest, "unknown request")))
        }
        @Sendable func respond(_ machine: Result<ControlMachine, NodeError>) {
            let response: LeaderReply
            do throws(EtcdError) {
                let machine = try machine.mapError { EtcdError(node: $0) }.get()
                switch request {
                case .keepAlive(let id): response = .seconds(try keepAlive(id, machine.store))
                case .remaining(let id):
                    response = try remainingSeconds(id, machine.store).map { .seconds($0) } ?? .none
                }
            } catch {
                response = .failed(error)
            }
            reply(.success(response.encoded()))
        }
        // The linearizable read below may have to wait for a slow disk. Renew the lease locally first, so that it does
        // not expire during that wait. `respond` renews it again before it replies.
        if case .keepAlive(let id) = request {
            node.readLocally { machine in
                if case .success(let machine) = machine { _ = try? self.keepAlive(id, machine.store) }
            }
        }
        node.read(then: respond)
    }
}
