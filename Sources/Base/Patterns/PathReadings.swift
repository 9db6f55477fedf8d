import ApusPrimitives

/// The ways in which servers interpret one request path. The gateway and the mesh deny a path if they deny any of them.
package struct PathReadings: Sendable {
    /// The headers by which some frameworks let a client replace the method.
    package static let methodOverrides = ["x-http-method-override", "x-http-method", "x-method-override"]
    /// A proxy and the server behind it may each decode the path.
    private static let maxDecodings = 2

    /// The decoded paths that result from dropping `;parameters`, ending at a decoded `?`, `#` or NUL, taking
    /// backslashes for slashes, merging slashes and resolving dot segments. All of them must be allowed.
    package private(set) var strict: [[UInt8]] = []
    /// The same paths without a final slash, without trailing dots and spaces, or ending at the first `;`. These are
    /// checked only against deny rules, like other letter cases, since allowing `/docs/` need not allow `/docs`.
    package private(set) var lenient: [[UInt8]] = []

    /// Returns nil for a path that has only one reading, which is nearly every path.
    ///
    /// - Parameter path: as it was sent, without the query.
    package init?(_ path: UnsafeRawBufferPointer) {
        guard !Self.isPlain(path) else { return nil }
        var (forms, found) = (Self.shortened([Array(path)]), Set<[UInt8]>())
        for _ in 0..<Self.maxDecodings {
            forms = Self.shortened(forms.map { Self.decoded($0) })
            for segments in forms.map(Self.segments) {
                let merged = segments.dropLast().filter { !$0.isEmpty } + segments.suffix(1)
                strict += [segments, merged].map(Self.resolved).filter { found.insert($0).inserted }
            }
        }
        for reading in strict {
            let trimmed = [reading, Array(reading.prefix { $0 != .semicolon })].map(Self.trimmed)
            lenient += trimmed.filter { found.insert($0).inserted }
        }
    }

    /// Decodes the percent escapes of the wanted bytes. An invalid escape stays as it is.
    package static func decoded(_ bytes: [UInt8], where isWanted: (UInt8) -> Bool = { _ in true }) -> [UInt8] {
        var (result, index) = ([UInt8](), 0)
        while index < bytes.count {
            if bytes[index] == .percent, index + 2 < bytes.count, let high = bytes[index + 1].hexDigit,
                let low = bytes[index + 2].hexDigit, isWanted(high << 4 | low)
            {
                result.append(high << 4 | low)
                index += 3
            } else {
                result.append(bytes[index])
                index += 1
            }
        }
        return result
    }

    package static func segments(_ path: [UInt8]) -> [ArraySlice<UInt8>] {
        path.dropFirst().split(omittingEmptySubsequences: false) { $0 == .slash || $0 == .backslash }
    }

    /// Joins segments, resolving `.` and `..` (RFC 3986, 5.2.4).
    package static func resolved(_ segments: [ArraySlice<UInt8>]) -> [UInt8] {
        var kept: [ArraySlice<UInt8>] = []
        for segment in segments where segment != [.dot] {
            if segment == [.dot, .dot] { _ = kept.popLast() } else { kept.append(segment) }
        }
        if segments.last == [.dot] || segments.last == [.dot, .dot] { kept.append([]) }
        return [.slash] + kept.joined(separator: [.slash])
    }

    private static func isPlain(_ path: UnsafeRawBufferPointer) -> Bool {
        var previous = UInt8.zero
        for byte in path {
            switch byte {
            case .percent, .backslash, .semicolon: return false
            case .slash: if previous == .slash || previous == .dot { return false }
            case .dot: if previous == .slash { return false }
            default: break
            }
            previous = byte
        }
        return path.count <= 1 || previous != .slash && previous != .dot
    }

    private static func shortened(_ forms: [[UInt8]]) -> [[UInt8]] {
        var found = Set<[UInt8]>()
        return forms.flatMap { form in
            let bare = segments(form).map { $0.prefix { $0 != .semicolon } }.joined(separator: [.slash])
            let cut = form.prefix { $0 != 0 && $0 != UInt8(ascii: "?") && $0 != UInt8(ascii: "#") }
            return [form, [.slash] + bare, Array(cut)].filter { found.insert($0).inserted }
        }
    }

    private static func trimmed(_ path: [UInt8]) -> [UInt8] {
        let kept = segments(path).map { $0.dropLast($0.reversed().prefix { $0 == .dot || $0 == 0x20 }.count) }
        return [.slash] + kept.filter { !$0.isEmpty }.joined(separator: [.slash])
    }
}

extension UInt8 {
    fileprivate static var slash: UInt8 { UInt8(ascii: "/") }
    fileprivate static var backslash: UInt8 { UInt8(ascii: "\\") }
    fileprivate static var dot: UInt8 { UInt8(ascii: ".") }
    fileprivate static var percent: UInt8 { UInt8(ascii: "%") }
    fileprivate static var semicolon: UInt8 { UInt8(ascii: ";") }
}
