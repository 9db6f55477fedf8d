#if canImport(Glibc)
    import Glibc
#elseif canImport(Musl)
    import Musl
#else
    import Darwin
#endif

/// Finds the blank line that ends a message head. It scans each byte only once, however the input is split.
package struct HeadScanner {
    package enum Result: Equatable {
        case more
        /// The head's length with the blank line.
        case complete(Int)
        /// A line ends with a bare LF, which parsers disagree about.
        case bareLineFeed
    }

    private var scanned = 0
    private var lineStart = 0
    /// Where the first line ends, as soon as it has been seen.
    package private(set) var firstLineEnd: Int?

    package init() {}

    /// - Parameter bytes: all bytes of the head that have arrived, those of earlier calls too.
    package mutating func scan(_ bytes: UnsafeRawBufferPointer) -> Result {
        guard let base = bytes.baseAddress else { return .more }
        while scanned < bytes.count {
            guard let found = memchr(base + scanned, Int32(ASCII.lineFeed), bytes.count - scanned) else {
                scanned = bytes.count
                return .more
            }
            let index = UnsafeRawPointer(found) - base
            guard index > 0, bytes[index - 1] == ASCII.carriageReturn else { return .bareLineFeed }
            scanned = index + 1
            if firstLineEnd == nil { firstLineEnd = index - 1 }
            if index - lineStart == 1 { return .complete(index + 1) }
            lineStart = index + 1
        }
        return .more
    }
}
