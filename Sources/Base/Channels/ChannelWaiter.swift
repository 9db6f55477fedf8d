/// The reason why a waiting operation was resumed.
@usableFromInline
enum ChannelWake: UInt8, Sendable {
    /// The element was transferred.
    case done
    case closed
    /// The task was cancelled, and nothing has happened.
    case cancelled
}

@usableFromInline
enum ChannelWaiter: ChannelWaiting {
    /// Waits in a single operation on this channel.
    case task(UnsafeContinuation<ChannelWake, Never>)
    /// Waits in the `select` case with this index. The ticket lives until the select has left every channel.
    case select(Unmanaged<SelectTicket>, Int)

    @inlinable
    func claim() -> Bool {
        switch self {
        case .task: true
        case .select(let ticket, let index): ticket._withUnsafeGuaranteedRef { $0.claim(index) }
        }
    }

    /// Must be called outside the lock, by the caller that won the claim.
    @inlinable
    func resume(_ wake: ChannelWake) {
        switch self {
        case .task(let continuation): continuation.resume(returning: wake)
        case .select(let ticket, _): ticket._withUnsafeGuaranteedRef { $0.resume(wake) }
        }
    }
}
