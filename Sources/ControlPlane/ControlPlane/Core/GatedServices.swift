import ApusChannels
import ApusEtcdAPI
import ApusGRPC

extension [GRPCService] {
    /// Wraps these services so that each call waits until this member has joined its cluster, and is then checked by
    /// `gate`. The JSON API needs this because its calls do not pass through the gRPC server's checks.
    func behind(_ gate: MemberGate, once joined: Signal<Void>) -> [GRPCService] {
        let methods: GRPCLocalServices = gate.methods
        let passed: @Sendable (GRPCServerCall) async throws -> GRPCRequestHead = { call in
            do { try await joined.value } catch { throw EtcdError(node: error).status }
            var head = call.head
            try gate.began(&head)
            return head
        }
        return map { service in
            GRPCService(service.name) { gated in
                for method in service.methodNames {
                    let path = "\(service.name)/\(method)"
                    if methods.isStream(path) == true {
                        gated.stream(raw: method) { requests, replies, call in
                            try await methods.stream(
                                path, try await passed(call), next: { try await requests.next() },
                                send: { try await replies.send($0) })
                        }
                    } else {
                        gated.unary(raw: method) { request, call in
                            try await methods.unary(path, request, try await passed(call))
                        }
                    }
                }
            }
        }
    }
}
