/// What routing looks at. It borrows the bytes of a request head, and must not outlive them.
package struct RequestView {
    package var method: UnsafeRawBufferPointer
    /// Percent-decoded.
    package var path: UnsafeRawBufferPointer
    package var authority = UnsafeRawBufferPointer(start: nil, count: 0)
    /// As it was sent, without the question mark.
    package var query = UnsafeRawBufferPointer(start: nil, count: 0)
    /// Lines of `name: value`.
    package var headerLines = UnsafeRawBufferPointer(start: nil, count: 0)
    package var isTLS = false
    package var clientAddress = ""

    package init(method: UnsafeRawBufferPointer, path: UnsafeRawBufferPointer) {
        self.method = method
        self.path = path
    }

    /// Without port and trailing dot.
    var host: UnsafeRawBufferPointer {
        let name = authority[..<authority.endOfHost]
        return UnsafeRawBufferPointer(rebasing: name.last == UInt8(ascii: ".") ? name.dropLast() : name)
    }

    var scheme: UnsafeRawBufferPointer { Self.bytes(of: isTLS ? "https" : "http") }

    var port: UnsafeRawBufferPointer {
        let digits = authority.dropFirst(authority.endOfHost + 1)
        return digits.isEmpty ? Self.bytes(of: isTLS ? "443" : "80") : UnsafeRawBufferPointer(rebasing: digits)
    }

    /// Nil if the header is absent. The values of a repeated header are joined by commas; only that allocates.
    func withHeader<Result>(_ name: String, _ body: (UnsafeRawBufferPointer) -> Result) -> Result? {
        var first: UnsafeRawBufferPointer?
        var further: [UInt8] = []
        var rest = headerLines
        while !rest.isEmpty {
            var line = rest.take(until: 0x0A)
            guard line.take(until: .colon).elementsEqual(name.utf8, by: { $0.lowercased == $1.lowercased }) else {
                continue
            }
            if first == nil { first = line.withoutBlanks } else { further += [UInt8(ascii: ",")] + line.withoutBlanks }
        }
        return first.map { further.isEmpty ? body($0) : (Array($0) + further).withUnsafeBytes(body) }
    }

    /// The first value, as it was sent.
    package func queryParameter(_ name: String) -> UnsafeRawBufferPointer? {
        Self.value(of: name, in: query, separator: UInt8(ascii: "&"))
    }

    package func cookie(_ name: String) -> [UInt8]? {
        withHeader("cookie") { Self.value(of: name, in: $0, separator: UInt8(ascii: ";")).map(Array.init) } ?? nil
    }

    private static func value(
        of name: String, in pairs: UnsafeRawBufferPointer, separator: UInt8
    ) -> UnsafeRawBufferPointer? {
        var rest = pairs
        while !rest.isEmpty {
            var pair = rest.take(until: separator).withoutBlanks
            if pair.take(until: UInt8(ascii: "=")).elementsEqual(name.utf8) { return pair }
        }
        return nil
    }

    private static func bytes(of text: StaticString) -> UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(start: text.utf8Start, count: text.utf8CodeUnitCount)
    }
}

extension BidirectionalCollection<UInt8> {
    /// Where the port of an authority begins, with its colon.
    var endOfHost: Index { last == UInt8(ascii: "]") ? endIndex : lastIndex(of: .colon) ?? endIndex }
}
