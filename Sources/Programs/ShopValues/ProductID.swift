import ApusSecurity
import ApusText

/// The rules for the IDs of products, which are stored and sent as plain strings.
public enum ProductID {
    /// The maximum length, which is that of a Shopify handle.
    static let maxLength: Int = 255
    /// The maximum length of the readable part of an ID that ends with a digest.
    private static let maxSlugLength: Int = 64

    /// Returns the normal form of a product's ID, or nil if the text is not one.
    public static func normalized(_ typed: String) -> String? {
        if isValid(typed) { return typed }
        let text = typed.plainCode.lowercased()
        return isValid(text) ? text : nil
    }

    /// Derives a product ID deterministically from a SKU, handle or name. Returns nil if the text is blank.
    public static func derived(from text: String) -> String? {
        if let id = normalized(text) { return id }
        let folded = text.folded.trimmed
        guard !folded.isEmpty else { return nil }
        // A plus sign often distinguishes two models.
        let spelled: String = folded.utf8.contains(UInt8(ascii: "+")) ? folded.replacing("+", with: " plus ") : folded
        let slug = spelled.split { !$0.isASCII || !($0.isLetter || $0.isNumber) }.joined(separator: "-")
        if isValid(slug), !folded.contains(where: { !$0.isASCII && ($0.isLetter || $0.isNumber) }) { return slug }
        // The digest distinguishes texts that differ only in the letters that were left out.
        let digest = Secrets.digest(text.plainCode.lowercased()).lowercased().filter { $0.isLetter || $0.isNumber }
        return (slug.isEmpty ? "" : "\(slug.prefix(maxSlugLength))-") + digest.prefix(12)
    }

    /// Returns whether `text` has 1 to 255 lowercase letters, digits, hyphens, underscores and dots, and no leading dot.
    public static func isValid(_ text: String) -> Bool {
        (1...maxLength).contains(text.utf8.count) && text.utf8.first != UInt8(ascii: ".")
            && text.utf8.allSatisfy(isAllowed)
    }

    private static func isAllowed(_ byte: UInt8) -> Bool {
        (UInt8(ascii: "a")...UInt8(ascii: "z")).contains(byte) || (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(byte)
            || "-_.".utf8.contains(byte)
    }
}
