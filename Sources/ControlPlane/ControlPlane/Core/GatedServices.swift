import ApusGRPC

extension [GRPCService] {
    /// The same methods for callers who do not come by gRPC, as those of the JSON gateway, whom the same gate keeps out.
    func behind(_ gate: MemberGate) -> [GRPCService] {
        let methods = GRPCLocalServices(self)
        let passed: @Sendable (GRPCServerCall) throws -> GRPCRequestHead = { call in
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
                                path, try passed(call), next: { try await requests.next() },
                                send: { try await replies.send($0) })
                        }
                    } else {
                        gated.unary(raw: method) { request, call in
                            try await methods.unary(path, request, try passed(call))
                        }
                    }
                }
            }
        }
    }
}
