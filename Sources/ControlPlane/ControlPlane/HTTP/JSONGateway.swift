import ApusGRPC
import ApusJSON
import ApusPrimitives
import NIOCore
import NIOHTTP1

/// etcd's JSON gateway. Each method is a POST of JSON with the field names of the `.proto` files, 64-bit numbers as
/// strings, bytes in base64, and defaults omitted. A stream responds with one `{"result": …}` on each line.
struct JSONGateway: Sendable {
    let services: GRPCLocalServices
    /// The maximum size of a message, the same as over gRPC.
    let messageBytes: Int
    let memory: GRPCMemoryBudget

    func respond(_ request: HTTPRequest, _ path: String, _ replier: HTTPReplier) async throws {
        guard let route = JSONGatewayRoute.byPath[path] else {
            return try await replier.send(.text(.notFound, "Not Found\n"))
        }
        guard request.method == .POST else {
            return try await replier.send(.text(.methodNotAllowed, "Method Not Allowed\n"))
        }
        let head = GRPCRequestHead(
            local: route.method, metadata: Self.metadata(request),
            // Pass no certificate: as in etcd, client certificates do not authenticate JSON requests.
            peer: GRPCPeer(address: request.remote, certificate: nil))
        if services.isStream(route.method) == true {
            return try await stream(route, head, request, replier)
        }
        let reply: HTTPResponse
        do {
            // As in etcd, any text after the first value is ignored.
            let text: [UInt8] = Array(buffer: request.body)
            let message = try route.decode(try JSONScanner.value(in: text, maxDepth: JSONGatewayRoute.maxDepth))
            guard message.readableBytes <= messageBytes else {
                throw GRPCError(
                    .resourceExhausted,
                    "grpc: received message larger than max (\(message.readableBytes) vs. \(messageBytes))")
            }
            let response = try await services.unary(route.method, message, head)
            try memory.check(response.readableBytes)
            reply = HTTPResponse(
                .ok, type: "application/json", try route.encode(response),
                headers: ["Grpc-Metadata-Content-Type": "application/grpc"])
        } catch {
            reply = JSONGatewayError(error).response
        }
        let bytes = reply.body.readableBytes
        memory.add(bytes)
        defer { memory.add(-bytes) }
        try await replier.send(reply)
    }

    private func stream(
        _ route: JSONGatewayRoute, _ head: GRPCRequestHead, _ request: HTTPRequest, _ replier: HTTPReplier
    ) async throws {
        let messages: [ByteBuffer]
        do {
            messages = try Self.messages(route, request.body)
        } catch {
            return try await replier.send(JSONGatewayError(error, isStream: true).response)
        }
        let output = GatewayStream(replier)
        let rest = Locked<ArraySlice<ByteBuffer>>(messages[...])
        do {
            try await services.stream(
                route.method, head, next: { rest.withLock { $0.popFirst() } },
                send: { try await output.send(try route.encode($0)) })
        } catch let error where !output.isBroken && !(error is CancellationError) {
            return try await output.fail(JSONGatewayError(error, isStream: true))
        }
        try await output.end()
    }

    private static func messages(_ route: JSONGatewayRoute, _ body: ByteBuffer) throws -> [ByteBuffer] {
        let text: [UInt8] = Array(buffer: body)
        var messages: [ByteBuffer] = []
        var offset: Int = 0
        while let value = try JSONScanner.value(in: text, from: offset, maxDepth: JSONGatewayRoute.maxDepth) {
            messages.append(try route.decode(value))
            offset = value.endIndex
        }
        // Unless the method is client-streaming, an empty body counts as one request with default values.
        if messages.isEmpty, !route.takesStream { messages.append(try route.decode(nil)) }
        return messages
    }

    private static func metadata(_ request: HTTPRequest) -> GRPCMetadata {
        var metadata = GRPCMetadata()
        for (name, value) in request.head.headers {
            let name = name.lowercased()
            if name == "authorization" {
                metadata.add(value, for: name)
            } else if name.hasPrefix("grpc-metadata-") {
                metadata.add(value, for: String(name.dropFirst("grpc-metadata-".count)))
            }
        }
        return metadata
    }
}
