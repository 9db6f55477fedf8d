import ApusText
import Foundation

/// A stored password: the scrypt key (RFC 7914), with the salt and the cost that it was derived with.
///
/// Written as a PHC string, `$scrypt$ln=14,r=8,p=5$<salt>$<key>` with both in base 64 without padding, so that other
/// programs read it, and the cost can be raised while old hashes go on working.
public struct PasswordHash: Hashable, Sendable {
    /// The cost of one derivation: it needs 128 · r · 2^log2N bytes of memory and time in proportion to p times that.
    public struct Cost: Hashable, Sendable {
        public var log2N: Int
        public var r: Int
        public var p: Int

        /// `log2N` is 1 to 20, `r` 1 to 8 and `p` 1 to 16.
        public init(log2N: Int, r: Int, p: Int) { (self.log2N, self.r, self.p) = (log2N, r, p) }

        /// One of the equivalent settings in OWASP's password storage cheat sheet (2026). It needs 16 MiB.
        public static let owasp = Cost(log2N: 14, r: 8, p: 5)

        /// Whether the cost is within the accepted range, whose upper end needs 1 GiB.
        var isAcceptable: Bool { (1...20).contains(log2N) && (1...8).contains(r) && (1...16).contains(p) }
    }

    static let saltLength = 16
    static let keyLength = 32

    public let cost: Cost
    let salt: [UInt8]
    let key: [UInt8]
    /// The PHC string to store.
    public let encoded: String

    init(cost: Cost, salt: [UInt8], key: [UInt8]) {
        self.init(cost: cost, salt: salt, key: key, encoded: Self.encode(cost, salt, key))
    }

    private init(cost: Cost, salt: [UInt8], key: [UInt8], encoded: String) {
        self.cost = cost
        self.salt = salt
        self.key = key
        self.encoded = encoded
    }

    /// Whether `encoded` is in the current format.
    var isStandard: Bool { encoded == Self.encode(cost, salt, key) }

    private static func encode(_ cost: Cost, _ salt: [UInt8], _ key: [UInt8]) -> String {
        let texts = [salt, key].map { Data($0).unpaddedBase64 }
        return "$scrypt$ln=\(cost.log2N),r=\(cost.r),p=\(cost.p)$\(texts[0])$\(texts[1])"
    }

    /// Parses `encoded`, also in the URL alphabet of base 64. Returns nil for anything else.
    public init?(encoded: String) {
        let parts = encoded.split(separator: "$", omittingEmptySubsequences: false)
        guard parts.count == 5, parts[0].isEmpty, parts[1] == "scrypt" else { return nil }
        let fields = parts[2].split(separator: ",")
        let names = ["ln=", "r=", "p="]
        guard fields.count == names.count else { return nil }
        var numbers: [Int] = []
        for (field, name) in zip(fields, names) {
            guard field.hasPrefix(name), let number = Int(field.dropFirst(name.count)) else { return nil }
            numbers.append(number)
        }
        let cost = Cost(log2N: numbers[0], r: numbers[1], p: numbers[2])
        guard cost.isAcceptable, let salt = Self.decode(parts[3]), salt.count == Self.saltLength,
            let key = Self.decode(parts[4]), key.count == Self.keyLength
        else { return nil }
        self.init(cost: cost, salt: salt, key: key, encoded: encoded)
    }

    private static func decode(_ text: Substring) -> [UInt8]? {
        Data(strictBase64: text.utf8).map(Array.init) ?? Base64URL.decode(text.utf8)
    }
}
