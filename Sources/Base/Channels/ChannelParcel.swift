/// An element in transit. It is `sending` at both ends, so it may cross threads without being `Sendable`.
// Safe: the sender has given up the element, and only the receiver opens the parcel.
@usableFromInline
struct ChannelParcel<Element: ~Copyable>: ~Copyable, @unchecked Sendable {
    /// Never nil. An optional has a size even if `Element` has none, and the optimiser of Swift 6.3 (Mem2Reg) can crash
    /// on a noncopyable value of size zero.
    // Safe: as for the type. The attribute allows the element to be returned as `sending`.
    @usableFromInline nonisolated(unsafe) var element: Element?

    @inlinable
    init(_ element: consuming sending Element) {
        self.element = .some(element)
    }

    @inlinable
    consuming func open() -> sending Element {
        element!
    }

    /// Returns the element as an optional, because unwrapping and rewrapping it triggers the same compiler crash.
    @inlinable
    consuming func openAsOptional() -> sending Element? {
        element
    }
}
