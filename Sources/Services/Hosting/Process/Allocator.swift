import Foundation

/// Tunes glibc's allocator; has no effect on other allocators. Call its methods before other threads allocate much.
package enum Allocator {
    // The `mallopt` parameters M_TOP_PAD and M_ARENA_MAX from malloc.h, which Swift's Glibc module does not export.
    private static let topPad: Int32 = -2
    private static let maxArenas: Int32 = -8

    /// Makes all threads share one heap. Per-thread heaps grow page by page, and are slow to reuse memory that was
    /// freed by other threads. With per-thread heaps, a control plane server used 5% more memory and spent 5% of its
    /// time in `mprotect`.
    package static func useOneHeap() {
        set(maxArenas, to: 1)
        set(topPad, to: 1 << 20)
    }

    /// Makes glibc map each per-thread heap at its full size of 64 MiB up front. Without this, growing the heaps took
    /// 10% of the time in a burst of new connections.
    package static func mapWholeHeaps() { set(topPad, to: 64 << 20) }

    private static func set(_ parameter: Int32, to value: Int32) {
        guard let address = dlsym(nil, "mallopt") else { return }
        _ = unsafeBitCast(address, to: (@convention(c) (Int32, Int32) -> Int32).self)(parameter, value)
    }
}
