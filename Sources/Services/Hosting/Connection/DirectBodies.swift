import ApusPrimitives
import Foundation
import HTTPTypes
import Hummingbird
import HummingbirdCore
import Logging
import NIOCore
import NIOHTTPTypes
import NIOPosix

/// Creates the `Request` values for direct requests, which bypass Hummingbird's per-connection request loop.
///
/// Hummingbird's `consumeWithInboundCloseHandler` traps unless the `Request` was initialized with a body from that
/// loop. So `init` runs the loop once on a dummy channel to get such a body, `ancestor`. Each direct request is
/// initialized with `ancestor`, and is then given its real body.
struct DirectBodies: Sendable {
    private let ancestor: RequestBody

    /// Returns nil if no channel can be opened.
    init?(logger: Logger) async {
        var ends: [Int32] = [-1, -1]
        guard pipe(&ends) == 0 else { return nil }
        let parts = try? await NIOPipeBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .channelOption(.autoRead, value: false)
            .takingOwnershipOfDescriptors(input: ends[0], output: ends[1]) { channel in
                channel.eventLoop.makeCompletedFuture { try HTTP1Channel.Value(wrappingChannelSynchronously: channel) }
            }
        guard let parts else { return nil }
        let head = HTTPRequest(method: .get, scheme: nil, authority: nil, path: "/")
        parts.channel.pipeline.fireChannelRead(HTTPRequestPart.head(head))
        parts.channel.pipeline.fireChannelReadComplete()
        let body = Locked<RequestBody?>(nil)
        let loop = HTTP1Channel { request, _, _ in
            body.withLock { $0 = request.body }
            // This loop runs only to obtain one body. Throw to end it, which also closes the dummy channel.
            throw ClientDisconnected()
        }
        await loop.handle(value: parts, logger: logger)
        try? await parts.channel.closeFuture.get()
        guard let ancestor = body.withLock({ $0 }) else { return nil }
        self.ancestor = ancestor
    }

    func request(_ head: HTTPRequest, body: ByteBuffer) -> Request {
        var request = Request(head: head, body: ancestor)
        request.body = RequestBody(buffer: body)
        return request
    }
}
