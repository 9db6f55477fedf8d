import ApusEtcdAPI
import ApusKV
import ApusNode
import ApusRaft

extension LeaseKeeper {
    /// Answers another member, or this one, as the leader. On the node's event loop.
    ///
    /// A majority first confirms that this member still leads, once for all concurrent requests; that needs no disk.
    func answer(_ request: [UInt8], _ reply: @escaping @Sendable (Result<[UInt8], NodeError>) -> Void) {
        guard let node else { return reply(.failure(NodeError(.stopped, "the node has stopped"))) }
        guard let request = try? LeaderRequest(decoding: request) else {
            return reply(.failure(NodeError(.invalidRequest, "unknown request")))
        }
        @Sendable func respond(_ machine: Result<ControlMachine, NodeError>) {
            let answer: LeaderReply
            do throws(EtcdError) {
                let machine = try machine.mapError { EtcdError(node: $0) }.get()
                switch request {
                case .keepAlive(let id): answer = .seconds(try keepAlive(id, machine.store))
                case .remaining(let id):
                    answer = try remainingSeconds(id, machine.store).map { .seconds($0) } ?? .none
                }
            } catch {
                answer = .failed(error)
            }
            reply(.success(answer.encoded()))
        }
        node.confirmLeadership { machine in
            if self.isCounting, case .success(let state) = machine, state.store.lease(request.lease) != nil {
                return respond(machine)
            }
            // One that was granted just now may not be applied here yet, nor all from before this member led.
            node.read(then: respond)
        }
    }
}
