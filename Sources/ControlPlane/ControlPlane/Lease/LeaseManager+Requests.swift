import ApusEtcdAPI
import ApusNode

extension LeaseManager {
    /// Serves a member's lease request on the leader's event loop.
    ///
    /// It replies only after a linearizable read, so a lease whose revocation was acknowledged is never reported alive.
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
        // Renew the lease now as well as in `respond`, because it could expire while the read waits for a slow disk.
        if case .keepAlive(let id) = request {
            node.readLocally { machine in
                if case .success(let machine) = machine { _ = try? self.keepAlive(id, machine.store) }
            }
        }
        node.read(then: respond)
    }
}
