import HTTPTypes
import Hummingbird
import NIOCore

#if canImport(Glibc)
    import Glibc
#elseif canImport(Musl)
    import Musl
#else
    import Darwin
#endif

/// Writes a body of unknown length no faster than its socket takes it.
///
/// The channel's own back-pressure reaches a writer only after the event loop has seen the writes. A busy loop is late
/// enough for each of thousands of writers to queue megabytes.
struct PacedWriter: ResponseBodyWriter {
    /// Asks a channel to complete the event's promise once the socket has taken all earlier writes.
    struct SentEvent {
        /// Completes `promise` like `sent`, or drops the client after the timeout. Call it on the event loop.
        static func complete(
            _ promise: EventLoopPromise<Void>?, after sent: EventLoopFuture<Void>, within timeout: TimeAmount,
            orDrop drop: @escaping () -> Void
        ) {
            let timer: Scheduled<Void> = sent.eventLoop.assumeIsolated().scheduleTask(in: timeout) {
                drop()
                promise?.fail(ClientDisconnected())
            }
            sent.whenComplete { result in
                timer.cancel()
                promise?.completeWith(result)
            }
        }
    }

    /// The kernel would otherwise keep megabytes for each stalled client of an event stream, and a container's memory
    /// limit includes them. Bytes in flight do not count, so this does not limit the throughput.
    private static let maxUnsentKernelBytes: SocketOptionValue = 32 << 10

    private var parent: any ResponseBodyWriter
    let channel: any Channel
    private var unconfirmedBytes: Int = 0

    /// Returns the body of a response, paced if its length is unknown.
    static func body(of response: Response, on channel: any Channel) -> ResponseBody {
        guard response.body.contentLength == nil else { return response.body }
        if response.headers[.contentType]?.hasPrefix("text/event-stream") == true {
            let socket: any Channel = (channel as? StreamChannel)?.connection ?? channel
            // It fails for a channel without a TCP socket, which needs no limit.
            _ = socket.setOption(.tcpOption(.init(rawValue: TCP_NOTSENT_LOWAT)), value: maxUnsentKernelBytes)
        }
        return ResponseBody { [body = response.body] in try await body.write(Self(parent: $0, channel: channel)) }
    }

    @concurrent
    mutating func write(_ buffer: ByteBuffer) async throws {
        try await parent.write(buffer)
        unconfirmedBytes += buffer.readableBytes
        guard unconfirmedBytes >= UnsentBytes.minBytes else { return }
        unconfirmedBytes = 0
        let sent: EventLoopPromise<Void> = channel.eventLoop.makePromise()
        channel.triggerUserOutboundEvent(SentEvent(), promise: sent)
        try await withTaskCancellationHandler {
            try await sent.futureResult.get()
        } onCancel: {
            sent.fail(CancellationError())
        }
    }

    @concurrent
    consuming func finish(_ trailingHeaders: HTTPFields?) async throws { try await parent.finish(trailingHeaders) }
}
