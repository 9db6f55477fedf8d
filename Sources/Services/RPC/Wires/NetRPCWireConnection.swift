import ApusHTTP
import ApusPrimitives
import NIOCore

final class NetRPCWireConnection: WireConnection {
    private let host: String
    private let port: Int
    private let settings: NetRPCSettings
    private let opening = Locked<Task<NetRPCClient, any Error>?>(nil)

    init(host: String, port: Int, tls: PeerTLS?, maxReplyBytes: Int) {
        (self.host, self.port) = (host, port)
        var settings = NetRPCSettings()
        settings.maxMessageBytes = maxReplyBytes
        settings.connectTimeout = .seconds(1)
        settings.peerTLS = tls
        self.settings = settings
    }

    func call<Input, Output>(_ method: RPCMethod<Input, Output>, _ input: Input, encoded: ByteBuffer) async throws
        -> any RPCPayload
    {
        let address = ServiceClient.authority(host, port)
        // Try twice. If the server has closed the cached connection, the first try sends nothing, so a retry is safe.
        for isLast in [false, true] {
            let task = opened()
            let client: NetRPCClient
            do {
                client = try await task.value
            } catch {
                forget(task)
                throw WireFailure.unreachable(address, ErrorText.describe(error))
            }
            do {
                return try await client.response(to: method.signature.name, encoded)
            } catch let problem as Problem where problem.isBeforeWork {
                let isFull = problem.extensions["policy"] == "concurrency-limit"
                if isFull { throw WireFailure.notSent(problem.detail ?? problem.title, policy: "concurrency-limit") }
                forget(task)
                if isLast { throw WireFailure.unreachable(address, "\(problem)") }
            } catch let problem as Problem where problem.status == 502 || problem.status == 504 {
                throw WireFailure.lost(address, "\(problem)")
            }
        }
        throw WireFailure.unreachable(address, "no connection stays open")
    }

    func stream<Input, Output, Result: Sendable>(
        _ method: RPCStreamingMethod<Input, Output>,
        _ sending: @escaping @Sendable (RPCSender<Input>) async throws -> Void,
        _ receiving: (RPCValues<Output>) async throws -> Result
    ) async throws -> Result {
        throw Problem.badRequest("\(method.signature.name) has streams: call it by frames or gRPC.")
    }

    private func opened() -> Task<NetRPCClient, any Error> {
        opening.withLock { opening in
            if let opening { return opening }
            let task = Task { [host, port, settings] in
                try await NetRPCClient.connect(host: host, port: port, settings: settings)
            }
            opening = task
            return task
        }
    }

    private func forget(_ task: Task<NetRPCClient, any Error>) {
        opening.withLock { if $0 == task { $0 = nil } }
    }

    func close() async {
        try? await opening.withLock { $0 }?.value.close()
    }
}
