import Foundation

/// Tunes glibc's allocator, and does nothing with another. Call it before other threads have allocated much.
package enum Allocator {
    // These are in malloc.h, which Swift's Glibc module leaves out.
    private static let topPad: Int32 = -2
    private static let maxArenas: Int32 = -8

    /// Makes all threads share one heap. With one for each, memory that another thread frees is reused late, and the heaps grow by
    /// single pages: a member of the control plane took a twentieth more memory, and spent a twentieth of its time in `mprotect`.
    package static func useOneHeap() {
        set(maxArenas, to: 1)
        set(topPad, to: 1 << 20)
    }

    /// Keeps a heap for each thread, but maps it whole. Growing it by single pages takes a tenth of the time of a burst of connections.
    package static func mapWholeHeaps() { set(topPad, to: 64 << 20) }

    private static func set(_ parameter: Int32, to value: Int32) {
        guard let address = dlsym(nil, "mallopt") else { return }
        _ = unsafeBitCast(address, to: (@convention(c) (Int32, Int32) -> Int32).self)(parameter, value)
    }
}
