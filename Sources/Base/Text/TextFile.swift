/// Turns the bytes of files and bodies into text. It never guesses an encoding.
public enum TextFile {
    /// The reason why bytes cannot be read as text. Lines count from 1.
    public struct Unreadable: Error, Hashable, CustomStringConvertible {
        public let description: String
        public let line: Int?
    }

    /// Decodes `bytes` as their byte-order mark says, or else as `encoding`. The mark is not part of the text.
    ///
    /// - Parameter option: the flag or parameter with which the user can name an encoding, for error messages.
    /// - Throws: `Unreadable` with the cause and what to do, also for text with a NUL, and for UTF-8 that `encoding`
    ///   would garble.
    public static func decode(
        _ bytes: some Collection<UInt8>, as encoding: TextEncoding = .utf8, option: String? = nil
    ) throws(Unreadable) -> String {
        let bytes: [UInt8] = Array(bytes)
        let marked: TextEncoding? = TextEncoding.marked(in: bytes)
        let used: TextEncoding = marked ?? encoding
        let content: ArraySlice<UInt8> = bytes.dropFirst(marked?.mark?.count ?? 0)
        let text: String? = used.decode(content)
        // Nearly all bytes are valid in a legacy encoding, so one flag for many files would garble those in UTF-8.
        if marked == nil, used != .utf8, let utf8 = try? decode(bytes), utf8 != text {
            throw Unreadable(
                description: "the text is UTF-8, not \(used); omit \(option ?? "the encoding"), and save any other "
                    + "files as UTF-8 too", line: nil)
        }
        if let text, !text.utf8.contains(0) { return text }
        throw failure(of: Array(content), in: used, option: marked == nil ? option : nil)
    }

    /// Returns the bytes for a format that allows any bytes between its ASCII syntax. Only UTF-16 and UTF-32 with a
    /// byte-order mark are converted, to UTF-8.
    package static func asciiCompatible(_ bytes: [UInt8]) throws(Unreadable) -> [UInt8] {
        guard let marked = TextEncoding.marked(in: bytes), let mark = marked.mark else { return bytes }
        return marked == .utf8 ? Array(bytes.dropFirst(mark.count)) : Array(try decode(bytes).utf8)
    }

    private static func failure(of bytes: [UInt8], in encoding: TextEncoding, option: String?) -> Unreadable {
        func advice(_ example: String) -> String {
            "save the text as UTF-8" + (option.map { ", or name its encoding with \($0), such as \(example)" } ?? "")
        }
        func unreadable(at offset: Int, _ problem: String) -> Unreadable {
            let breaks: Int = (0..<offset).count { bytes[$0] == 0x0A || bytes[$0] == 0x0D && bytes[$0 + 1] != 0x0A }
            return Unreadable(description: "line \(breaks + 1) has \(problem)", line: breaks + 1)
        }
        if encoding == .utf8 {
            if let offset = bytes.firstIndex(of: 0) {
                let cause: String = "a NUL byte, so this is binary data or UTF-16 without a byte-order mark"
                return unreadable(at: offset, "\(cause); \(advice("utf-16le"))")
            }
            do {
                _ = try UTF8Span(validating: bytes.span)
            } catch {
                let offset: Int = error.byteOffsets.lowerBound
                let byte: String = String(bytes[offset], radix: 16, uppercase: true)
                return unreadable(at: offset, "the byte 0x\(byte), which is not UTF-8; \(advice("windows-1252"))")
            }
        }
        let correction: String = option.map { ", or name another encoding with \($0)" } ?? ""
        return Unreadable(
            description: "the bytes are not text in \(encoding); save the text as UTF-8\(correction)", line: nil)
    }
}
