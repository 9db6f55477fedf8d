public import ApusPrimitives

/// Generates corrupted JSON.
public enum JSONDamage {
    private static let fragments = [
        "{", "}", "[", "]", ",", ":", "\"", "\\", "\\u", "null", "-", "1e999", "0.1", "\n", "\u{0}", "é", "\"id\":",
        "\"2.0\"",
    ].map { Array($0.utf8) }

    /// - Parameter texts: the originals, one of which is changed at one to four positions.
    public static func bytes(_ texts: [String], using random: inout SeededRandom) -> [UInt8] {
        var bytes = Array(texts.randomElement(using: &random)!.utf8)
        for _ in 0..<Int.random(in: 1...4, using: &random) {
            let place = Int.random(in: 0...bytes.count, using: &random)
            let end = min(bytes.count, place + Int.random(in: 0...8, using: &random))
            switch Int.random(in: 0..<5, using: &random) {
            case 0: bytes.removeSubrange(place..<end)
            case 1: bytes.insert(contentsOf: bytes[place..<end], at: place)
            case 2: bytes.replaceSubrange(place..<end, with: fragments.randomElement(using: &random)!)
            case 3: bytes.insert(contentsOf: fragments.randomElement(using: &random)!, at: place)
            default: if place < bytes.count { bytes[place] = .random(in: 0...255, using: &random) }
            }
        }
        return bytes
    }
}
