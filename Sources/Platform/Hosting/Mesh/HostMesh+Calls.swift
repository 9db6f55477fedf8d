import ApusGRPC
import ApusHTTP
import ApusRPC

extension HostMesh {
    /// Applies the policy to the calls of one connection, on a wire without headers.
    struct ConnectionGuard: RPCMiddleware {
        let mesh: HostMesh
        let peer: MutualPeer

        func run<Answer: Sendable>(
            _ method: RPCSignature, _ call: @escaping @Sendable () async throws -> Answer
        ) async throws -> Answer {
            let asked = Call(peer: peer, target: "/\(method.service)/\(method.method)")
            if case .refuse(let problem) = await mesh.verdict(on: asked) { throw problem }
            return try await CallingWorkload.$id.withValue(peer.identity) { try await call() }
        }
    }

    /// Applies it to gRPC, reflection included. Health is open, as `/readyz` is.
    struct GRPCGuard: GRPCServerMiddleware {
        let mesh: HostMesh

        func began(_ head: inout GRPCRequestHead) throws {
            guard head.path != "grpc.health.v1.Health/Check" else { return }
            guard let peer = head.peer.mesh else { throw GRPCError(.internalError()) }
            let call = Call(peer: peer, host: head.authority, target: "/" + head.path) { [head] in
                head.metadata.texts(named: $0)
            }
            switch mesh.check(call) {
            case .allow: break
            case .refuse(let problem): throw GRPCError(problem)
            case nil:
                throw GRPCError(
                    .unavailable("The keys of the token's issuer are being fetched.", retryAfter: .seconds(1)))
            }
        }
    }
}
