/// A regular expression in RE2's syntax. Matching takes time proportional to text length × program size, whatever the
/// pattern (R. Cox, "Regular Expression Matching: the Virtual Machine Approach").
package struct LinearRegex: Hashable, Sendable {
    package struct Invalid: Error, CustomStringConvertible {
        package let description: String
    }

    /// Jumps are relative, so a fragment can be repeated by copying it.
    enum Instruction: Hashable {
        case consume(ScalarSet)
        case fork(preferred: Int, other: Int)
        case jump(Int)
        case save(slot: Int)
        case start, end
        case wordBoundary(Bool)
        case accept
    }

    static let maxInstructions = 1_000
    /// Each replacement can scan the rest of the text.
    static let maxReplacements = 64
    /// Later groups capture nothing.
    static let maxGroups = 32

    package let pattern: String
    let program: [Instruction]
    /// The number of groups, including the whole match.
    private let groups: Int
    let names: [String: Int]

    package init(_ pattern: String) throws(Invalid) {
        var parser = RegexParser(pattern)
        self.pattern = pattern
        program = [.save(slot: 0)] + (try parser.parse()) + [.save(slot: 1), .accept]
        groups = min(parser.groups + 1, Self.maxGroups)
        names = parser.names
    }

    package func matches(_ text: UnsafeRawBufferPointer) -> Bool {
        RegexMachine.run(program, on: text, from: 0, slots: 0, isWhole: true) != nil
    }

    /// Whether every backslash in `template` refers to a group, `\0` to `\9`.
    package func accepts(template: String) -> Bool {
        template.utf8.split(separator: UInt8(ascii: "\\"), omittingEmptySubsequences: false).dropFirst().allSatisfy {
            (0..<min(groups, 10)).contains(Int($0.first ?? 0) - 0x30)
        }
    }

    /// Replaces every match with `template`. Nil if there are more than `maxReplacements`.
    package func replacing(in text: [UInt8], with template: String) -> [UInt8]? {
        guard accepts(template: template) else { return nil }
        let pieces = template.utf8.split(separator: UInt8(ascii: "\\"), omittingEmptySubsequences: false)
        return replacing(in: text) { slots in
            var result = Array(pieces[0])
            for piece in pieces.dropFirst() {
                let slot = 2 * Int(piece[piece.startIndex] - 0x30)
                if slots[slot] >= 0, slots[slot] < slots[slot + 1] { result += text[slots[slot]..<slots[slot + 1]] }
                result += piece.dropFirst()
            }
            return result
        }
    }

    func replacing(in text: [UInt8], by replacement: (_ slots: [Int]) -> [UInt8]) -> [UInt8]? {
        var (result, copied, position, count) = ([UInt8](), 0, 0, 0)
        while position <= text.count, let slots = slots(in: text, from: position, isWhole: false) {
            position = max(slots[1], slots[0] + 1)
            // As in RE2, an empty match right after another match does not count.
            if count > 0, slots[1] == copied { continue }
            count += 1
            guard count <= Self.maxReplacements else { return nil }
            result += text[copied..<slots[0]]
            result += replacement(slots)
            copied = slots[1]
        }
        return result + text[copied...]
    }

    /// Where each group of the first match begins and ends.
    func slots(in text: [UInt8], from start: Int, isWhole: Bool) -> [Int]? {
        text.withUnsafeBytes { RegexMachine.run(program, on: $0, from: start, slots: 2 * groups, isWhole: isWhole) }
    }
}
