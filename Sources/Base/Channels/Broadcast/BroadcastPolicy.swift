/// The way in which a `Broadcast` handles a subscriber whose buffer is full.
public enum BroadcastPolicy: Hashable, Sendable {
    /// The publisher waits, which delays all other subscribers too. For subscribers that must see every element.
    case wait
    /// Drops the oldest buffered element. For subscribers that want the latest.
    case dropOldest
    /// Drops the new element. For subscribers that want the first elements without a gap.
    case dropNewest
    /// Delivers the buffered elements, and then a `SubscriberTooSlow` with the number of missed ones. For subscribers
    /// that can resynchronize.
    case disconnect
}

/// A subscriber with the policy `disconnect` overflowed its buffer and gets no more elements. To recover, subscribe
/// again, and then reread what was missed.
public struct SubscriberTooSlow: Error, Hashable, Sendable, CustomStringConvertible {
    /// The number of elements that were not delivered.
    public let missed: Int
    public let capacity: Int

    @inlinable
    init(missed: Int, capacity: Int) {
        self.missed = missed
        self.capacity = capacity
    }

    public var description: String {
        "a subscriber with a buffer of \(capacity) elements was too slow and missed \(missed): subscribe again"
    }
}
