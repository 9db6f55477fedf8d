import ApusPrimitives
import Foundation
import HTTPTypes
import Hummingbird
import HummingbirdCore
import Logging
import NIOCore
import NIOHTTPTypes
import NIOPosix

/// Creates Hummingbird `Request` values for direct requests, which bypass Hummingbird's per-connection request loop.
///
/// Hummingbird's `consumeWithInboundCloseHandler` crashes unless the request was initialized with a body made by that
/// loop. As a workaround, `init` runs the loop once on a dummy channel, and keeps the resulting body as `template`.
/// Each request is initialized with `template`, and then gets its real body.
struct DirectRequestFactory: Sendable {
    private let template: RequestBody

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
            // We only needed one request body, to use as a template. Throw to end Hummingbird's request loop.
            throw ClientDisconnected()
        }
        await loop.handle(value: parts, logger: logger)
        try? await parts.channel.closeFuture.get()
        guard let template = body.withLock({ $0 }) else { return nil }
        self.template = template
    }

    func request(_ head: HTTPRequest, body: ByteBuffer) -> Request {
        var request = Request(head: head, body: template)
        request.body = RequestBody(buffer: body)
        return request
    }
}
