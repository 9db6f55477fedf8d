import ApusJSON
import ApusPrimitives
import Foundation

/// Encodes and merges the state of a saga, and prepares the error messages that are stored in its row.
enum SagaState {
    /// The error for a stored state or signal payload that cannot be decoded. It makes the saga stuck.
    struct Unreadable: Error {
        let message: String
    }

    /// The number of characters to which a stored error message is truncated.
    static let maxMessageLength = 500
    /// The nesting limit of `JSONDecoder`.
    private static let maxDepth: Int = 512

    static func encode(_ state: some Encodable) throws -> [UInt8] {
        let encoder = JSONEncoder()
        encoder.outputFormatting = .sortedKeys
        return [UInt8](try encoder.encode(state))
    }

    static func decode<State: Decodable>(_ state: [UInt8]) throws -> State {
        try JSONDecoder().decode(State.self, from: Data(state))
    }

    /// Returns the prefix of the error message for a saga that is stuck because the signal `name` does not decode.
    static func unreadableSignal(_ name: String) -> String { "cannot decode the signal \(name):" }

    /// Returns the error message for a state that does not decode.
    static func unreadableState(_ state: [UInt8], of saga: String, error: any Error) -> String {
        "cannot decode the stored state\(isJSON(state) ? " of the saga \(saga)" : ", which is not JSON"): \(message(of: error))"
    }

    static func isJSON(_ state: [UInt8]) -> Bool { (try? JSONScanner.check(state, maxDepth: maxDepth)) != nil }

    static func message(of error: any Error) -> String {
        let text: String = ErrorText.describe(error)
        guard (error as? Problem)?.status == 401 else { return message(text) }
        // The problem's own detail is written for a client.
        return message("\(text) Background work has no `Caller`, so put the user in its input or state.")
    }

    /// Truncates `text` and removes U+0000, because the database would reject a saga with that character.
    static func message(_ text: String) -> String {
        String(String.UnicodeScalarView(text.prefix(maxMessageLength).unicodeScalars.filter { $0 != "\0" }))
    }

    /// Applies the differences between `base` and `changed` to `current`, field by field. All three come from `encode`.
    ///
    /// - Returns: nil if `changed` and `current` both differ from `base` in the same field. Even equal new values are a
    ///   conflict, because merging two increments of a counter would lose one of them.
    static func merge(_ changed: [UInt8], from base: [UInt8], into current: [UInt8]) -> [UInt8]? {
        if current == base { return changed }
        if changed == base { return current }
        guard let base = members(of: base), let changed = members(of: changed), var merged = members(of: current)
        else { return nil }
        for key in Set(base.keys).union(changed.keys) where changed[key] != base[key] {
            guard merged[key] == base[key] else { return nil }
            merged[key] = changed[key]
        }
        let sorted = merged.sorted { $0.key.lexicographicallyPrecedes($1.key) }.map { $0.key + $0.value }
        return [UInt8(ascii: "{")] + Array(sorted.joined(separator: [UInt8(ascii: ",")])) + [UInt8(ascii: "}")]
    }

    /// Maps the raw `"name"` bytes of each member of a JSON object to its raw `:value` bytes, or returns nil if `json`
    /// is not an object. The values are not parsed, so numbers keep all their digits.
    private static func members(of json: [UInt8]) -> [ArraySlice<UInt8>: ArraySlice<UInt8>]? {
        guard json.first == UInt8(ascii: "{") else { return nil }
        var members: [ArraySlice<UInt8>: ArraySlice<UInt8>] = [:]
        var (depth, start, colon, isInString, isEscaped) = (0, 1, 0, false, false)
        for (index, byte) in json.enumerated() {
            let character = Unicode.Scalar(byte)
            if isInString {
                (isInString, isEscaped) = (isEscaped || character != "\"", !isEscaped && character == "\\")
                continue
            }
            if depth == 1, character == "," || character == "}", colon > start {
                members[json[start..<colon]] = json[colon..<index]
                start = index + 1
            }
            switch character {
            case "\"": isInString = true
            case "{", "[": depth += 1
            case "}", "]": depth -= 1
            case ":" where depth == 1: colon = index
            default: break
            }
        }
        return members
    }
}
