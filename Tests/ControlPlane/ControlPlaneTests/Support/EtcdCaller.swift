import ApusGRPC
import SwiftProtobuf

/// A type that has a client for a server of etcd's API.
protocol EtcdCaller: Sendable {
    var client: GRPCClient { get }
}

extension EtcdCaller {
    func call<Request: Message, Reply: Message>(
        _ path: String, _ request: Request, as type: Reply.Type = Reply.self, metadata: GRPCMetadata = [:]
    ) async throws -> Reply {
        try await client.unary(
            path, request, options: GRPCCallOptions(timeout: .seconds(30), metadata: metadata, waitForReady: true))
    }
}
