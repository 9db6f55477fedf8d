import ApusGRPC
import ApusRPC

extension HostMesh {
    /// Applies the service mesh's authorization policy to the calls of `RPCService`s.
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

    /// Applies the mesh's authorization policy to gRPC's standard services, such as reflection. It ignores the caller's
    /// bearer token: this check is synchronous, and so cannot fetch the keys that would verify the token.
    struct StandardGuard: GRPCServerMiddleware {
        let mesh: HostMesh
        /// The names of the host's `RPCService`s, which this guard skips because a `CallGuard` checks their calls.
        let declared: Set<String>

        func began(_ head: inout GRPCRequestHead) throws {
            // Skip authorization for an unknown method, which fails with UNIMPLEMENTED anyway. Also skip it for the
            // gRPC health check, which is open to every caller, like `/readyz`.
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
