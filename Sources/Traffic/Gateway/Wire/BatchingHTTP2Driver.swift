import ApusHTTP
import ApusResilience
import NIOCore

/// An HTTP/2 connection that collects the output of all its streams, and writes it once per event loop iteration.
class BatchingHTTP2Driver: HTTP2Driver, BatchWriter {
    private let batch: WriteBatch
    private var hasBatch = false

    init(role: HTTP2Role, configuration: HTTP2Configuration, channel: any Channel, batch: WriteBatch) {
        self.batch = batch
        super.init(role: role, configuration: configuration, channel: channel)
    }

    /// Schedules a batched write for this event loop iteration. Call this method before sending anything on `http2`.
    final func willSend() {
        guard !hasBatch else { return }
        hasBatch = true
        // `http2` reads no clock, and only knows the time of its last `tick`. Update that time now. Otherwise the new
        // output would seem to have waited since then, and the timeout for unread output could fire early.
        http2.tick(now: TimeSource.continuous.now())
        batch.add(self)
    }

    final func writeBatch() {
        hasBatch = false
        perform {}
    }

    final func end(_ stream: HTTP2Stream, last: ByteBuffer?, trailers: Trailers?) {
        willSend()
        http2.sendData(last ?? ByteBuffer(), on: stream, endStream: trailers == nil)
        if let trailers { http2.sendTrailers(adding: trailers.http2, on: stream) }
    }
}

struct StreamSlots<Value: AnyObject> {
    private var slots: [Value?] = []

    var all: [Value] { slots.compactMap { $0 } }

    subscript(stream: HTTP2Stream) -> Value? {
        get { Int(stream.slot) < slots.count ? slots[Int(stream.slot)] : nil }
        set {
            while slots.count <= Int(stream.slot) { slots.append(nil) }
            slots[Int(stream.slot)] = newValue
        }
    }
}

extension HTTP2Configuration {
    /// - Parameter headBytes: the gateway's limit on the size of the headers. The HTTP/2 layer gets a higher limit,
    ///   because it would only reset the stream. The gateway's own check sends a proper error response.
    init(_ settings: GatewaySettings, headBytes: Int) {
        self.init()
        maxConcurrentStreams = settings.maxConcurrentStreams
        streamWindow = min(max(2 * settings.highWaterBytes, 65_535), 16 << 20)
        streamQueueBytes = settings.highWaterBytes
        limits = settings.http2Limits
        limits.headerFields = 2 * settings.maxHeaderFields
        limits.headerListBytes = 2 * headBytes + 32 * limits.headerFields
        limits.headerBlockBytes = max(limits.headerBlockBytes, headBytes)
        limits.stalledOutputTimeout = max(limits.stalledOutputTimeout, settings.stallTimeout)
    }
}
