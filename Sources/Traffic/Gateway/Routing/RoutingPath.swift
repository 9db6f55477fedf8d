import ApusHTTP

/// A path as routing sees it, decoded.
///
/// What a proxy and a service may read in two ways is refused instead of normalised: `..` and `.` as segments, empty
/// segments, backslashes, control characters, broken escapes. So no path can look like one service's to the gateway and
/// like something else (`/internal`, say) to whoever receives it.
struct RoutingPath {
    /// For a reader to whom an escaped slash divides segments.
    private(set) var bytes: [UInt8] = []
    /// For one to whom it is a part of its segment: a null, which no path has, stands for it. Nil when there is none.
    private(set) var whole: [UInt8]?

    /// Nil when nothing in the path is written otherwise than it is meant, which is nearly always.
    init?(_ raw: UnsafeRawBufferPointer) throws(RequestFault) {
        guard !Self.isPlain(raw) else { return nil }
        bytes.reserveCapacity(raw.count)
        var escapedSlashes: [Int] = []
        var index = 0
        while index < raw.count {
            var byte = raw[index]
            if byte == UInt8(ascii: "%") {
                guard index + 2 < raw.count, let high = ASCII.hexValue(raw[index + 1]),
                    let low = ASCII.hexValue(raw[index + 2])
                else { throw .ambiguousPath }
                byte = high << 4 | low
                index += 2
                if byte == ASCII.slash { escapedSlashes.append(bytes.count) }
            }
            guard byte >= 0x20, byte != 0x7F, byte != UInt8(ascii: "\\") else { throw .ambiguousPath }
            bytes.append(byte)
            index += 1
        }
        try Self.checkSegments(bytes)
        guard !escapedSlashes.isEmpty else { return }
        var whole = bytes
        for index in escapedSlashes { whole[index] = 0 }
        self.whole = whole
    }

    /// Whether nothing in the path needs a closer look.
    private static func isPlain(_ raw: UnsafeRawBufferPointer) -> Bool {
        var previous: UInt8 = 0
        for byte in raw {
            switch byte {
            case UInt8(ascii: "%"), UInt8(ascii: "\\"): return false
            case UInt8(ascii: "."), ASCII.slash: if previous == ASCII.slash { return false }
            default: break
            }
            previous = byte
        }
        return true
    }

    private static func checkSegments(_ path: [UInt8]) throws(RequestFault) {
        var start = 1  // after the first slash
        var index = 1
        while index <= path.count {
            if index == path.count || path[index] == ASCII.slash {
                // A segment's parameters (";x=1") are ignored by some servers, so that "..;" is ".." to them.
                let segment = path[start..<index].prefix { $0 != UInt8(ascii: ";") }
                let isLast = index == path.count
                guard !segment.isEmpty || isLast && start == index else { throw .ambiguousPath }
                guard !segment.elementsEqual(".".utf8), !segment.elementsEqual("..".utf8) else { throw .ambiguousPath }
                start = index + 1
            }
            index += 1
        }
    }
}
