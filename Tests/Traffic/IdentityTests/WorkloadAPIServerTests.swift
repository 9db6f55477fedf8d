import Foundation
import NIOCore
import ServiceLifecycle
import TestSupport
import TestTiers
import Testing

@testable import ApusGRPC
@testable import ApusIdentity

struct WorkloadAPIServerTests {
    private func serve(_ identity: WorkloadIdentity, users: Set<UInt32> = [], in bench: IdentityBench) async throws
        -> String
    {
        let socket = bench.files.file("api.sock")
        let server = WorkloadAPIServer(identity: identity, socket: socket, users: users, logger: bench.logger)
        try await bench.start(server).part.waitUntilListening()
        return socket
    }

    /// Returns the status of the first response.
    private func ask(_ method: String, at socket: String, header: String? = "true") async -> GRPCCode? {
        let options = GRPCCallOptions(metadata: header.map { ["workload.spiffe.io": $0] } ?? [:])
        do {
            return try await GRPCClient.with("unix:\(socket)") { client in
                try await client.stream(raw: "SpiffeWorkloadAPI/\(method)", options: options) { call in
                    try? await call.requests.send(ByteBuffer())
                    call.finishSending()
                    return try await call.replies.next() == nil ? nil : GRPCCode.ok
                }
            }
        } catch {
            return (error as? GRPCError)?.code
        }
    }

    @Test(.tags(.system)) func `PyPI's client gets its certificate, and sees a renewal and a new root`() async throws {
        try await IdentityBench.run { bench in
            let workload = try bench.workload(await bench.authority().address, .joinToken(await bench.token()))
            _ = try await workload.certificate
            let socket = try await serve(workload.part, in: bench)
            let environment = ProcessInfo.processInfo.environment
            let cache = environment["XDG_CACHE_HOME"] ?? "\(environment["HOME"] ?? "")/.cache"
            let client = try BackgroundProgram([
                "PYTHONPATH=\(cache)/apus/python/spiffe", "SPIFFE_ENDPOINT_SOCKET=unix://\(socket)", "python3", "-B",
                ForeignProgram.tests.appending(path: "Traffic/IdentityTests/Programs/spiffe_client.py").path,
            ])
            try await client.wait(for: "first spiffe://cluster.local/ns/shop/sa/order")
            try await bench.domain.rotateRoot(folder: bench.directory)
            try await bench.pass(minutes: 35, step: 35, services: 2)
            try await client.wait(for: "renewed spiffe://cluster.local/ns/shop/sa/order with 2 roots")
        }
    }

    @Test func `the header is required, and a call fails without a valid certificate`() async throws {
        try await IdentityBench.run { bench in
            let authority = try await bench.authority().running.part
            let identity = WorkloadIdentity(
                namespace: "shop", account: "order", authority: authority, logger: bench.logger)
            let socket = try await serve(identity, in: bench)
            #expect(try bench.mode(socket) == 0o600)
            #expect(await ask("FetchX509SVID", at: socket) == .unavailable)
            let workload = bench.start(identity)
            _ = try await workload.certificate
            for method in ["FetchX509SVID", "FetchX509Bundles"] {
                #expect(await ask(method, at: socket) == .ok)
                for header in [nil, "True"] {
                    #expect(await ask(method, at: socket, header: header) == .invalidArgument)
                }
            }
            #expect(await ask("FetchJWTSVID", at: socket) == .unimplemented)
            await workload.stop()
            bench.time.advance(by: .seconds(3601))
            #expect(await ask("FetchX509SVID", at: socket) == .unavailable)
        }
    }

    @Test(arguments: [1000, 1001, 0, nil] as [UInt32?])
    func `only the users that are named get the key`(user: UInt32?) {
        let peer = GRPCPeer(address: nil, certificate: nil, unixUser: user, mesh: nil)
        let head = GRPCRequestHead(local: "", metadata: ["workload.spiffe.io": "true"], peer: peer)
        var rejection: GRPCCode?
        do { try WorkloadAPIServer.admit(head, users: [1000]) } catch { rejection = (error as? GRPCError)?.code }
        #expect(rejection == (user == 1000 ? nil : .permissionDenied))
    }
}
