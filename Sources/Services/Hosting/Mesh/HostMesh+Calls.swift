import ApusGRPC
import ApusRPC

extension HostMesh {
    /// Applies the policy to the calls of declared services.
    struct CallGuard: RPCMiddleware {
        let mesh: HostMesh
        /// The peer of the connection that this guard serves; nil for gRPC, where each call carries its peer.
        var peer: MutualPeer?

        func run<Answer: Sendable>(
            _ method: RPCSignature, _ call: @escaping @Sendable () async throws -> Answer
        ) async throws -> Answer {
            let head = CallingWorkload.grpcHead
            guard let peer = peer ?? head?.peer.mesh else { throw Problem.internalError() }
            let asked = Call(
                peer: peer, host: head?.authority, target: "/\(method.service)/\(method.method)",
                header: { head?.metadata.texts(named: $0) ?? [] },
                headerNames: { head?.metadata.entries.map(\.name) ?? [] })
            if case .refuse(let problem) = await mesh.verdict(on: asked) { throw problem }
            return try await CallingWorkload.$id.withValue(peer.identity) {
                try await CallPath.checking(by: { try await mesh.checkPaths(asked, $0) }) { try await call() }
            }
        }
    }

    /// Applies the policy to gRPC's standard services. It cannot wait for a token's keys, so it ignores tokens.
    struct StandardGuard: GRPCServerMiddleware {
        let mesh: HostMesh
        /// The declared services, which it skips because a `CallGuard` checks their calls.
        let declared: Set<String>

        func began(_ head: inout GRPCRequestHead) throws {
            // The health check is exempt, like `/readyz`.
            guard head.isKnown, head.path != "grpc.health.v1.Health/Check" else { return }
            guard !declared.contains(String(head.path.prefix { $0 != "/" })) else { return }
            switch head.peer.mesh.flatMap({ mesh.check(Call(peer: $0, host: head.authority, target: "/" + head.path)) })
            {
            case .allow: break
            case .refuse(let problem): throw GRPCError(problem)
            case nil: throw GRPCError(.internalError())
            }
        }
    }
}
