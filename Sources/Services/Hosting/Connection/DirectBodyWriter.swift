import HTTPTypes
package import Hummingbird
package import NIOCore
import NIOHTTPTypes

/// Writes to the body of a streamed response from its event loop, without waking the task of the response.
///
/// One call on each loop can then serve thousands of connections. The task must not be writing at the same time.
package struct DirectBodyWriter: Sendable {
    private let channel: any Channel
    private let socket: any Channel

    /// Returns nil if the body does not go straight to a connection, because a middleware or a test has wrapped it.
    package init?(beside writer: any ResponseBodyWriter) {
        guard let paced = writer as? PacedWriter else { return nil }
        channel = paced.channel
        socket = (channel as? StreamChannel)?.connection ?? channel
    }

    package var eventLoop: any EventLoop { channel.eventLoop }

    /// Writes a small chunk unless the client is behind, and returns whether it has. Call it on `eventLoop`.
    package func writeIfIdle(_ chunk: ByteBuffer) -> Bool {
        guard channel.isWritable, socket.bufferedBytes + chunk.readableBytes <= UnsentBytes.minBytes else {
            return false
        }
        channel.pipeline.syncOperations.writeAndFlush(NIOAny(HTTPResponsePart.body(chunk)), promise: nil)
        return true
    }
}
