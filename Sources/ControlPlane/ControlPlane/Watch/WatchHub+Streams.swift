import ApusKV
import NIOCore

extension WatchHub {
    /// Creates a watch stream for a gRPC client, and the queue for its responses.
    /// - Parameter offer: tries to send responses immediately, on the event loop. If it returns false, they are queued.
    func makeWireStream(
        offer: (@Sendable ([ByteBuffer]) -> Bool)? = nil
    ) -> (WatchStream, StreamOutbox<ByteBuffer>) {
        makeStream(offer: offer, sink: WatchStream.Sink.wire)
    }

    func makeLocalStream() -> (WatchStream, StreamOutbox<Event>) {
        makeStream(offer: nil, sink: WatchStream.Sink.local)
    }

    private func makeStream<Element: Sendable>(
        offer: (@Sendable ([Element]) -> Bool)?, sink: (StreamOutbox<Element>) -> WatchStream.Sink
    ) -> (WatchStream, StreamOutbox<Element>) {
        let reference = WatchStreamReference()
        let outbox = StreamOutbox<Element>(limitBytes: Self.streamBytes, offer: offer) { [self] in
            eventLoop.execute { reference.stream.map(self.hasRoom) }
        }
        let stream = WatchStream(sink: sink(outbox))
        reference.stream = stream
        eventLoop.execute { self.open(stream) }
        return (stream, outbox)
    }
}

// Safe: `stream` is set before the reference is shared.
private final class WatchStreamReference: @unchecked Sendable {
    weak var stream: WatchStream?
}
