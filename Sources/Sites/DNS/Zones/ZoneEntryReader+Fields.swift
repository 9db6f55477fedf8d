import ApusDocuments
import ApusPrimitives
import ApusText
import Foundation

/// The fields that several record types share.
extension ZoneEntryReader {
    /// RFC 2535, 3.1.2.
    private static let keyFlags: [String: UInt16] = [
        "NOAUTH": 0x8000, "NOCONF": 0x4000, "NOKEY": 0xC000, "EXTEND": 0x1000, "USER": 0, "ZONE": 0x100, "HOST": 0x200,
        "KSK": 1,
    ]

    /// Reads a field, and returns it in wire format.
    mutating func read(_ field: RecordSyntax.Field, _ what: String) throws(PolicyError) -> [UInt8] {
        switch field {
        case .name:
            let isAddress: Bool = words.first.flatMap { IPAddress($0.text) } != nil
            let name: DNSName = try name(what)
            if isAddress { warn("\(what) must be a name, not an IP address; it is read as \(name)") }
            return Array(name.wire)
        case .ipv4: return try value(what, "an IPv4 address") { Self.address($0, bytes: 4) }
        case .ipv6: return try value(what, "an IPv6 address") { Self.address($0, bytes: 16) }
        case .period: return try seconds(what).networkBytes
        case .number(let bytes, let mnemonics):
            let limit: UInt64 = 1 << (8 * bytes) - 1
            return Array(try number(what, upTo: limit, mnemonics: mnemonics).networkBytes.suffix(bytes))
        case .unbounded: return try unescaped(word(what))[0]
        case .string:
            let bytes: [UInt8] = try read(.unbounded, what)
            guard let length = UInt8(exactly: bytes.count) else {
                throw error("\(what) has \(bytes.count) bytes; split it into quoted parts of at most 255")
            }
            return [length] + bytes
        case .strings:
            var data: [UInt8] = []
            repeat { data += try read(.string, what) } while !words.isEmpty
            return data
        case .hex:
            guard let bytes = try Self.bytes(hex: joinedRest(what)) else {
                throw error("\(what): expected an even number of hexadecimal digits")
            }
            return bytes
        case .base64:
            guard let bytes = try Self.bytes(base64: joinedRest(what)) else { throw error("\(what): expected Base64") }
            return bytes
        case .groups(let count, let bytes, let separator):
            return try value(what, "\(count) hexadecimal numbers with '\(separator)' between them") { text in
                let parts: [Substring] = text.split(separator: separator, omittingEmptySubsequences: false)
                let numbers: [UInt16] = parts.compactMap { $0.count > 2 * bytes ? nil : UInt16($0, radix: 16) }
                guard parts.count == count, numbers.count == count else { return nil }
                return numbers.flatMap { $0.networkBytes.suffix(bytes) }
            }
        case .type: return try type(what).networkBytes
        case .timestamp: return try value(what, "a time like 20301231235959", Self.timestamp).networkBytes
        case .keyFlags: return try value(what, "a number or flags like ZONE|KSK", Self.flags).networkBytes
        case .optional(let field): return words.isEmpty ? [] : try read(field, what)
        case .compound(let compound): return try read(compound: compound, what)
        }
    }

    mutating func number(_ what: String, upTo limit: UInt64, mnemonics: [String: UInt64] = [:]) throws(PolicyError)
        -> UInt64
    {
        try value(what, "a number from 0 to \(limit)") { text in
            (UInt64(text) ?? mnemonics[text.uppercased()]).flatMap { $0 <= limit ? $0 : nil }
        }
    }

    mutating func type(_ what: String) throws(PolicyError) -> UInt16 {
        try value(what, "a record type") { UInt16($0) ?? RecordSyntax.named($0.uppercased())?.kind.rawValue }
    }

    static func address(_ text: String, bytes: Int) -> [UInt8]? {
        IPAddress.bytes(of: text).flatMap { $0.count == bytes ? $0 : nil }
    }

    static func bytes(hex text: String) -> [UInt8]? {
        let digits: [Int] = text.compactMap(\.hexDigitValue)
        guard digits.count == text.utf8.count, digits.count.isMultiple(of: 2) else { return nil }
        return stride(from: 0, to: digits.count, by: 2).map { UInt8(digits[$0] << 4 | digits[$0 + 1]) }
    }

    static func bytes(base64 text: String) -> [UInt8]? {
        text.utf8.count.isMultiple(of: 4) ? Data(strictBase64: text.utf8).map(Array.init) : nil
    }

    private mutating func joinedRest(_ what: String) throws(PolicyError) -> String {
        var text: String = ""
        repeat { text += try word(what).text } while !words.isEmpty
        return text
    }

    private static func flags(_ text: String) -> UInt16? {
        let capitals: String = text.uppercased()
        if let number = capitals.hasPrefix("0X") ? UInt16(text.dropFirst(2), radix: 16) : UInt16(text) { return number }
        let flags: [UInt16?] = capitals.split(separator: "|", omittingEmptySubsequences: false).map {
            keyFlags[String($0)]
        }
        return flags.contains(nil) ? nil : flags.reduce(0) { $0 | ($1 ?? 0) }
    }

    /// Returns the seconds since 1970, modulo 2³² (RFC 4034, 3.1.5).
    private static func timestamp(_ text: String) -> UInt32? {
        guard text.utf8.count == 14, let digits = Int(text) else { return nil }
        let pairs: [Int] = [100_000_000, 1_000_000, 10_000, 100, 1].map { (unit: Int) in digits / unit % 100 }
        let time: DateComponents = DateComponents(
            calendar: Calendar(identifier: .gregorian), timeZone: .gmt, year: digits / 10_000_000_000, month: pairs[0],
            day: pairs[1], hour: pairs[2], minute: pairs[3], second: pairs[4])
        guard time.isValidDate, let date = time.date else { return nil }
        return UInt32(truncatingIfNeeded: Int64(date.timeIntervalSince1970))
    }
}
