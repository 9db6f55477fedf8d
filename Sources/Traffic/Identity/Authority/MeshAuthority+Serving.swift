import ApusGRPC
import ApusNet
import ApusSecurity
import NIOCore
import NIOPosix
import NIOSSL

extension MeshAuthority {
    func networkServer() -> GRPCServer? {
        guard let listen = settings.listen else { return nil }
        // Only a client configuration can lack a certificate. The callback adds one, which follows the intermediate.
        var tls = ClientTLS.standard()
        (tls.minimumTLSVersion, tls.certificateVerification, tls.trustRoots) = (.tlsv13, .none, .certificates([]))
        tls.sslContextCallback = { _, promise in promise.succeed(self.lastMaterial?.server ?? .noChanges) }
        var server = GRPCServerSettings(host: listen.host, port: listen.port)
        server.tls = tls
        return self.server(server)
    }

    func localServer() throws(IdentityError) -> GRPCServer? {
        guard let path = settings.socket else { return nil }
        try UnixSocketFile.prepare(path)
        var server = GRPCServerSettings()
        server.unixSocketPath = path
        return self.server(server)
    }

    private func server(_ listener: GRPCServerSettings) -> GRPCServer {
        let service = GRPCService(AuthorityProtocol.service) { service in
            service.unary(raw: "Bundle") { _, _ in
                let roots = self.lastMaterial?.record.trust.roots ?? []
                return try AuthorityProtocol.encode(
                    AuthorityProtocol.Bundle(roots: roots, now: self.settings.clock.seconds))
            }
            service.unary(raw: "Issue") { bytes, call in
                let caller = call.head.peer.unixUser.map(Caller.unixUser) ?? .network
                do {
                    return try AuthorityProtocol.encode(await self.issue(AuthorityProtocol.decode(bytes), to: caller))
                } catch let error as IdentityError {
                    let codes: [IdentityError.Code: GRPCCode] = [
                        .refused: .permissionDenied, .invalid: .invalidArgument,
                    ]
                    throw GRPCError(codes[error.code] ?? .unavailable, error.description)
                }
            }
        }
        var server = listener
        server.eventLoopGroup = MultiThreadedEventLoopGroup.singleton
        server.maxReceiveBytes = AuthorityProtocol.maxMessageBytes
        // A workload calls only once in half a certificate lifetime, so idle connections are not worth keeping.
        (server.maxIdle, server.drainTimeout) = (.seconds(10), .seconds(10))
        return GRPCServer(services: [service], settings: server, logger: logger)
    }
}
