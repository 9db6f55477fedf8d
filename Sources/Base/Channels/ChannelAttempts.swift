/// The result of `trySend`. It returns an element that was not sent.
public enum SendAttempt<Element: ~Copyable>: ~Copyable {
    /// The element was buffered or handed to a receiver.
    case sent
    /// The buffer is full, and no receiver is waiting. A later attempt may succeed.
    case full(Element)
    /// The channel is closed, so no later attempt will succeed.
    case closed(Element)
}

extension SendAttempt: Copyable where Element: Copyable {}
extension SendAttempt: Sendable where Element: Sendable & ~Copyable {}
extension SendAttempt: Equatable where Element: Equatable {}

extension SendAttempt where Element: ~Copyable {
    public var isSent: Bool {
        switch self {
        case .sent: true
        default: false
        }
    }
}

/// The result of `tryReceive`.
public enum ReceiveAttempt<Element: ~Copyable>: ~Copyable {
    case received(Element)
    /// No element is buffered, and no sender is waiting.
    case empty
    /// The channel is closed and drained. The payload is the error of `close(throwing:)`, if any.
    case closed((any Error)?)
}

extension ReceiveAttempt: Copyable where Element: Copyable {}
extension ReceiveAttempt: Sendable where Element: Sendable & ~Copyable {}

extension ReceiveAttempt {
    /// The received element; nil if there was none.
    public var element: Element? {
        if case .received(let element) = self { element } else { nil }
    }
}

extension ReceiveAttempt where Element: ~Copyable {
    package var isClosed: Bool {
        switch self {
        case .closed: true
        default: false
        }
    }

    public var isEmpty: Bool {
        switch self {
        case .empty: true
        default: false
        }
    }
}
