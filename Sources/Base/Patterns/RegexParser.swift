/// Compiles a pattern by recursive descent.
struct RegexParser {
    typealias Code = [LinearRegex.Instruction]
    typealias Invalid = LinearRegex.Invalid

    private static let maxDepth = 32
    private static let maxLength = 4_096
    private static let tooLarge = Invalid(description: "it needs more than \(LinearRegex.maxInstructions) instructions")

    private(set) var groups = 0
    private(set) var names: [String: Int] = [:]
    private var rest: ArraySlice<Unicode.Scalar>
    private var ignoresCase = false

    init(_ pattern: String) { rest = Array(pattern.unicodeScalars)[...] }

    mutating func parse() throws(Invalid) -> Code {
        guard rest.count <= Self.maxLength else { throw Invalid(description: "more than \(Self.maxLength) characters") }
        let code = try alternatives(depth: 0)
        guard rest.isEmpty else { throw Invalid(description: "')' without '('") }
        return code
    }

    private mutating func alternatives(depth: Int) throws(Invalid) -> Code {
        guard depth <= Self.maxDepth else { throw Invalid(description: "more than \(Self.maxDepth) nested groups") }
        var code = try sequence(depth: depth)
        while skip("|") {
            let other = try sequence(depth: depth)
            code.insert(.fork(preferred: 1, other: code.count + 2), at: 0)
            code += [.jump(other.count + 1)] + other
            guard code.count <= LinearRegex.maxInstructions else { throw Self.tooLarge }
        }
        return code
    }

    private mutating func sequence(depth: Int) throws(Invalid) -> Code {
        var code = Code()
        while let first = rest.first, first != "|", first != ")" {
            code += try repeated(atom(depth: depth))
            guard code.count <= LinearRegex.maxInstructions else { throw Self.tooLarge }
        }
        return code
    }

    private mutating func repeated(_ atom: Code) throws(Invalid) -> Code {
        guard let (least, most) = quantifier() else { return atom }
        guard least <= most ?? least else { throw Invalid(description: "a repetition's minimum exceeds its maximum") }
        guard most ?? least <= LinearRegex.maxInstructions / max(1, atom.count) else { throw Self.tooLarge }
        let isLazy = skip("?")
        func fork(more: Int, done: Int) -> LinearRegex.Instruction {
            isLazy ? .fork(preferred: done, other: more) : .fork(preferred: more, other: done)
        }
        var code = Code(repeatElement(atom, count: least).joined())
        guard let most else {
            if least == 0 { code = [fork(more: 1, done: atom.count + 2)] + atom }
            return code + [fork(more: -atom.count, done: 1)]
        }
        for count in least..<most { code += [fork(more: 1, done: (most - count) * (atom.count + 1))] + atom }
        return code
    }

    /// Braces around anything but counts are literal.
    private mutating func quantifier() -> (Int, Int?)? {
        if skip("*") { return (0, nil) }
        if skip("+") { return (1, nil) }
        if skip("?") { return (0, 1) }
        let before = rest
        if skip("{"), let least = number() {
            let most = skip(",") ? number() : least
            if skip("}") { return (least, most) }
        }
        rest = before
        return nil
    }

    private mutating func atom(depth: Int) throws(Invalid) -> Code {
        guard quantifier() == nil else { throw Invalid(description: "nothing to repeat; write .* for any text") }
        if skip("(") { return try group(depth: depth + 1) }
        if skip("[") { return [.consume(try bracket())] }
        // A dot matches a line break too, and the flags s and m change nothing.
        if skip(".") { return [.consume(ScalarSet().inverted)] }
        if skip("^") || skip("\\A") { return [.start] }
        if skip("$") || skip("\\z") { return [.end] }
        if skip("\\b") { return [.wordBoundary(true)] }
        if skip("\\B") { return [.wordBoundary(false)] }
        let set = try character()
        return [.consume(ignoresCase ? set.folded : set)]
    }

    private mutating func group(depth: Int) throws(Invalid) -> Code {
        if skip("?=") || skip("?!") || skip("?<=") || skip("?<!") {
            throw Invalid(description: "RE2 has no lookahead or lookbehind")
        }
        let outer = ignoresCase
        var slot: Int?
        if skip("?P<") || skip("?<") {
            let name = take { ScalarSet.word.contains($0.value) }
            names[name] = groups + 1
            try expect(">")
        }
        if skip("?") {
            if take(while: "ism".unicodeScalars.contains).contains("i") { ignoresCase = true }
            if skip("-"), take(while: "ism".unicodeScalars.contains).contains("i") { ignoresCase = false }
            if skip(")") { return [] }
            try expect(":")
        } else {
            groups += 1
            slot = 2 * groups
        }
        let code = try alternatives(depth: depth)
        try expect(")")
        ignoresCase = outer
        guard let slot else { return code }
        return [.save(slot: slot)] + code + [.save(slot: slot + 1)]
    }

    private mutating func bracket() throws(Invalid) -> ScalarSet {
        let isInverted = skip("^")
        var set = ScalarSet()
        repeat { set.ranges += try bracketItem().ranges } while !skip("]")
        if ignoresCase { set = set.folded }
        return isInverted ? set.inverted : set.merged
    }

    private mutating func bracketItem() throws(Invalid) -> ScalarSet {
        if skip("[:") {
            let name = take { $0 != ":" }
            guard let set = ScalarSet.posix[name], skip(":]") else {
                throw Invalid(description: "no class [:\(name):]")
            }
            return set
        }
        let first = try character()
        guard let low = first.only, !rest.starts(with: ["-", "]"]), skip("-") else { return first }
        guard let high = try character().only, low <= high else { throw Invalid(description: "an invalid range") }
        return ScalarSet(ranges: [low...high])
    }

    private mutating func character() throws(Invalid) -> ScalarSet {
        guard let first = rest.popFirst() else { throw Invalid(description: "']' is missing") }
        guard first == "\\" else { return ScalarSet(first) }
        guard let letter = rest.popFirst() else { throw Invalid(description: "it ends with a backslash") }
        guard letter != "_", ScalarSet.word.contains(letter.value) else { return ScalarSet(letter) }
        if let set = ScalarSet.perl[letter] { return set }
        if let set = ScalarSet.perl[Unicode.Scalar(UInt8(letter.value) | 0x20)] { return set.inverted }
        let controls: [Unicode.Scalar: Unicode.Scalar] = ["t": "\t", "n": "\n", "r": "\r", "f": "\u{C}", "v": "\u{B}"]
        guard let scalar = letter == "x" ? hexadecimal() : controls[letter] else {
            throw Invalid(description: "the escape \\\(letter) is invalid or not supported")
        }
        return ScalarSet(scalar)
    }

    private mutating func hexadecimal() -> Unicode.Scalar? {
        let hasBraces = skip("{")
        let digits = take(atMost: hasBraces ? 6 : 2) { $0.properties.isASCIIHexDigit }
        guard hasBraces ? skip("}") : digits.count == 2 else { return nil }
        return UInt32(digits, radix: 16).flatMap { Unicode.Scalar($0) }
    }

    private mutating func number() -> Int? { Int(take(atMost: 9) { ("0"..."9").contains($0) }) }

    private mutating func take(atMost limit: Int = maxLength, while fits: (Unicode.Scalar) -> Bool) -> String {
        let taken = rest.prefix(limit).prefix(while: fits)
        rest.removeFirst(taken.count)
        return String(String.UnicodeScalarView(taken))
    }

    private mutating func skip(_ text: String) -> Bool {
        guard rest.starts(with: text.unicodeScalars) else { return false }
        rest.removeFirst(text.unicodeScalars.count)
        return true
    }

    private mutating func expect(_ text: String) throws(Invalid) {
        guard skip(text) else { throw Invalid(description: "'\(text)' is missing") }
    }
}
