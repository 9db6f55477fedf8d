import ApusChannels
import ApusEtcdAPI
import ApusGRPC

extension [GRPCService] {
    /// Wraps the services for the JSON gateway: each call waits until the member has joined, and must then pass `gate`.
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
