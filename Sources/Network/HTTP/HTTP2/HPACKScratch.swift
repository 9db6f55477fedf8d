/// A reusable buffer for the string that a decoder is decoding.
struct HPACKScratch: ~Copyable {
    static let keptBytes = 4_096

    private var base: UnsafeMutableRawPointer?
    private var capacity = 0

    /// Returns a buffer of at least `count` bytes, valid until the next call.
    @inline(__always)
    mutating func room(_ count: Int) -> UnsafeMutableRawPointer {
        if let base, count <= capacity { return base }
        return grow(count)
    }

    private mutating func grow(_ count: Int) -> UnsafeMutableRawPointer {
        base?.deallocate()
        capacity = max(256, count)
        let fresh = UnsafeMutableRawPointer.allocate(byteCount: capacity, alignment: 8)
        base = fresh
        return fresh
    }

    mutating func trim() {
        guard capacity > Self.keptBytes else { return }
        base?.deallocate()
        base = nil
        capacity = 0
    }

    deinit { base?.deallocate() }
}

// Safe: the memory belongs to this value alone, which cannot be copied.
extension HPACKScratch: @unchecked Sendable {}
