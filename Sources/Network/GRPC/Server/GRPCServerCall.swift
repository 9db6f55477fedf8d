import ApusPrimitives

/// A call that is handled on the event loop. It must not escape its handler.
public struct GRPCLoopCall {
    let stream: ServerStream

    public var head: GRPCRequestHead { stream.head }

    /// Adds metadata to the response headers.
    public func add(initial metadata: GRPCMetadata) {
        stream.responseMetadata.append(contentsOf: metadata)
    }

    /// Adds metadata to the trailers.
    public func add(trailing metadata: GRPCMetadata) {
        stream.trailers.append(contentsOf: metadata)
    }
}

/// A call whose handler runs in a task. The task is cancelled when the caller cancels or the deadline passes. It sees
/// the call's deadline and trace as `Deadline.current` and `TraceContext.current`.
public final class GRPCServerCall: Sendable {
    struct Additions {
        var initial = GRPCMetadata()
        var trailing = GRPCMetadata()
    }

    public let head: GRPCRequestHead
    private let additions = Locked(Additions())

    init(head: GRPCRequestHead) {
        self.head = head
    }

    /// Adds metadata to the response headers. It has no effect after the first message was sent.
    public func add(initial metadata: GRPCMetadata) {
        additions.withLock { $0.initial.append(contentsOf: metadata) }
    }

    /// Adds metadata to the trailers.
    public func add(trailing metadata: GRPCMetadata) {
        additions.withLock { $0.trailing.append(contentsOf: metadata) }
    }

    func takeAdditions() -> Additions {
        additions.withLock { $0 }
    }
}
