import ApusPrimitives
import ApusSecurity
import ApusText

enum Identifiers {
    static let maxLength = 64

    /// Returns a new identifier that sorts by its creation time.
    static func next(at clock: WallClock) -> String {
        var random = SecureRandom()
        return ULID(unixMilliseconds: UInt64(max(0, clock.milliseconds)), using: &random).description
    }

    /// Returns a lower bound of all identifiers that are generated from `time` on, in milliseconds since 1970.
    static func first(at time: Int64) -> String {
        var random = SeededRandom(seed: 0)
        return String(ULID(unixMilliseconds: UInt64(max(0, time)), using: &random).description.prefix(10))
    }

    /// Returns the normal form of a user, order or session ID, or nil if the text is not one.
    static func recordID(_ typed: String) -> String? {
        // Capitals and digits are already the normal form.
        let isNormal = typed.utf8.allSatisfy { $0.isUppercaseLetter || $0.isDigit }
        if isNormal { return isRecordID(typed) ? typed : nil }
        let text = typed.plainCode
        // A ULID, as `next` generates, is case-insensitive.
        return isRecordID(text) ? ULID(text)?.description ?? text : nil
    }

    /// Returns the order number in pasted text, such as the subject or the link of a mail. Returns nil unless it has exactly one.
    ///
    /// The number may be in lowercase, or have the letters O, I and L for 0 and 1. On its own, it may also be split into groups.
    static func orderID(in pasted: String) -> String? {
        let words: [String] = pasted.plainCode.uppercased().split { !$0.isASCII || !($0.isLetter || $0.isNumber) }.map {
            String($0).replacing("O", with: "0").replacing("I", with: "1").replacing("L", with: "1")
        }
        let ids: Set<ULID> = Set((words + [words.joined()]).compactMap { ULID($0) })
        return ids.count == 1 ? ids.first?.description : nil
    }

    /// Whether `text` may name a user, an order or a session: 1 to 64 letters, digits, hyphens and underscores.
    static func isRecordID(_ text: String) -> Bool {
        (1...maxLength).contains(text.utf8.count)
            && text.utf8.allSatisfy {
                $0.isUppercaseLetter || $0.isDigit || $0.isLowercaseLetter || "-_".utf8.contains($0)
            }
    }
}

extension UInt8 {
    fileprivate var isLowercaseLetter: Bool { (UInt8(ascii: "a")...UInt8(ascii: "z")).contains(self) }
    fileprivate var isUppercaseLetter: Bool { (UInt8(ascii: "A")...UInt8(ascii: "Z")).contains(self) }
    fileprivate var isDigit: Bool { (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(self) }
}
