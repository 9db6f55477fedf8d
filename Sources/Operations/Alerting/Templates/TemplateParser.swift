import ApusPatterns
import ApusPromQL

struct TemplateParser {
    private typealias Failure = TemplateValue.Failure
    private typealias Node = GoTemplate.Node
    private typealias Term = GoTemplate.Term

    private static let maxWarnings: Int = 10

    private(set) var definitions: [String: [GoTemplate.Node]]
    private(set) var warnings: [(line: Int, message: String)] = []
    private let source: String
    private var rest: Substring.UnicodeScalarView
    private let purpose: GoTemplate.Purpose
    private var variables: [String]
    private var used: [String] = []
    /// Whether the dot is the template's data, whose fields are known.
    private var isAtRoot: Bool
    private var isInRange = false
    private var depth = 0

    /// - Parameter isFile: whether the text is a template file, which can be called with any data.
    init(_ text: String, purpose: GoTemplate.Purpose, definitions: [String: [GoTemplate.Node]], isFile: Bool = false) {
        source = text
        rest = text.unicodeScalars[...]
        self.purpose = purpose
        self.definitions = definitions
        variables = ["$"] + purpose.variables.keys.sorted()
        isAtRoot = !isFile
    }

    /// The line that the parser has reached, from 1.
    var line: Int { source.unicodeScalars[..<rest.startIndex].count { $0 == "\n" } + 1 }

    mutating func template() throws -> [GoTemplate.Node] {
        let (nodes, end) = try list()
        if let end { throw Failure("unexpected {{ \(end) }}") }
        return nodes
    }

    mutating func checkReferences() throws {
        guard let name = used.first(where: { definitions[$0] == nil }) else { return }
        try warn("there is no template \(name.quoted)" + EditDistance.hint(for: name, among: definitions.keys.sorted()))
    }

    /// As in Go, a body of only white space does not replace an earlier definition.
    mutating func define(_ name: String, as body: [GoTemplate.Node]) {
        let isBlank: Bool = body.allSatisfy {
            if case .text(let text) = $0 { text.unicodeScalars[...].trimmed.isEmpty } else { false }
        }
        if !isBlank || definitions[name] == nil { definitions[name] = body }
    }

    /// Reports a mistake that only matters if its branch is executed. In a rule it is an error nevertheless.
    private mutating func warn(_ message: String) throws {
        guard purpose == .notice else { throw Failure(message) }
        if warnings.count < Self.maxWarnings, !warnings.contains(where: { $0.message == message }) {
            warnings.append((line, message))
        }
    }

    /// Parses nodes up to the end of the text, or through the keyword `end` or `else`.
    private mutating func list() throws -> ([Node], end: String?) {
        var nodes: [Node] = []
        while !rest.isEmpty {
            var text = take(until: "{{")
            let hasAction = skip("{{")
            if rest.first == "-", rest.dropFirst().first?.properties.isWhitespace == true {
                rest = rest.dropFirst()
                while text.last?.properties.isWhitespace == true { text = text.dropLast() }
            }
            if !text.isEmpty { nodes.append(.text(String(text))) }
            guard hasAction else { break }
            for end in ["end", "else"] where skip(keyword: end) { return (nodes, end) }
            if let node = try node() { nodes.append(node) }
        }
        return (nodes, nil)
    }

    private mutating func node() throws -> Node? {
        for control in [Node.Control.if, .with, .range] where skip(keyword: control.rawValue) {
            return try block(control)
        }
        var node: Node?
        if skip("/*") {
            _ = take(until: "*/")
            _ = skip("*/")
        } else if skip(keyword: "define") {
            let name: String = try string()
            try definition(of: name)
        } else if skip(keyword: "block") {
            let name: String = try string()
            node = .template(name, try pipeline())
            try definition(of: name)
        } else if skip(keyword: "template") {
            let name = try string()
            used.append(name)
            node = .template(name, isAtEnd ? .constant(.nothing) : try pipeline())
        } else if isInRange, skip(keyword: "break") {
            node = .break
        } else if isInRange, skip(keyword: "continue") {
            node = .continue
        } else {
            node = .action(try action())
        }
        try close()
        return node
    }

    /// Parses the body of `define` or `block`, up to the word `end`.
    private mutating func definition(of name: String) throws {
        let outer = (variables, isAtRoot, isInRange)
        defer { (variables, isAtRoot, isInRange) = outer }
        (variables, isAtRoot, isInRange) = (["$"], false, false)
        try close()
        let (body, end) = try nested { try $0.list() }
        guard end == "end" else { throw Failure("the definition of \(name.quoted) has no {{ end }}") }
        define(name, as: body)
    }

    private mutating func block(_ control: Node.Control) throws -> Node {
        let outer = (variables, isAtRoot, isInRange)
        defer { (variables, isAtRoot, isInRange) = outer }
        let action = try action()
        try close()
        (isAtRoot, isInRange) = (isAtRoot && control == .if, isInRange || control == .range)
        var (body, end) = try nested { try $0.list() }
        var otherwise: [Node] = []
        if end == "else" {
            (isAtRoot, isInRange) = (outer.1, outer.2)
            if control != .range, skip(keyword: control.rawValue) {
                return .block(control, action, body: body, otherwise: [try nested { try $0.block(control) }])
            }
            try close()
            (otherwise, end) = try nested { try $0.list() }
        }
        guard end == "end" else { throw Failure("{{ \(control.rawValue) }} has no {{ end }}") }
        try close()
        return .block(control, action, body: body, otherwise: otherwise)
    }

    private mutating func action() throws -> GoTemplate.Action {
        let before = rest
        var names: [String] = []
        while names.count < 2, names.isEmpty || skip(","), skip("$") { names.append("$" + word()) }
        let declares = !names.isEmpty && skip(":=")
        if !declares, names.isEmpty || !skip("=") { (rest, names) = (before, []) }
        if !declares { for name in names { _ = try variable(name) } }
        let term = try pipeline()
        variables += names
        return GoTemplate.Action(variables: names, declares: declares, term: term)
    }

    private mutating func pipeline() throws -> Term {
        var term = try command(after: nil)
        var length = 0
        while skip("|") {
            length += 1
            guard length <= GoTemplate.maxDepth else {
                throw Failure("more than \(GoTemplate.maxDepth) commands in a pipeline")
            }
            term = try command(after: term)
        }
        return term
    }

    private mutating func command(after previous: Term?) throws -> Term {
        let first = try operand()
        var arguments: [Term] = []
        while !isAtEnd {
            let argument: Term = try operand()
            arguments.append(try checked(argument))
        }
        arguments += previous.map { [$0] } ?? []
        if case .call(let name, let own) = first, own.isEmpty { return try checked(.call(name, arguments)) }
        if case .field(let owner, let name, let own) = first, own.isEmpty { return .field(owner, name, arguments) }
        guard arguments.isEmpty else { throw Failure("only a function takes arguments; is a | or a }} missing?") }
        return first
    }

    private mutating func checked(_ term: Term) throws -> Term {
        guard case .call(let name, let arguments) = term else { return term }
        do { _ = try TemplateFunction.named(name, for: purpose, argumentCount: arguments.count) } catch {
            try warn("\(error)")
            return term
        }
        if name == "query", case .constant(.string(let text)) = arguments[0] {
            do { _ = try Query(text) } catch { throw Failure("query \(text.quoted): \(error)") }
        }
        return term
    }

    private mutating func operand() throws -> Term {
        var term = try primary()
        var length = 0
        while rest.first == ".", length < GoTemplate.maxDepth {
            rest = rest.dropFirst()
            let name = word()
            if case .variable(".") = term {
                if name.isEmpty { break }
                if isAtRoot, !purpose.fields.contains(name) {
                    try warn("unknown field '.\(name)'" + EditDistance.hint(for: name, among: purpose.fields))
                }
            }
            guard !name.isEmpty else { throw unexpected("a name") }
            (term, length) = (.field(term, name, []), length + 1)
        }
        return term
    }

    private mutating func primary() throws -> Term {
        if skip("(") {
            let term = try nested { try $0.pipeline() }
            guard skip(")") else { throw unexpected("')'") }
            return term
        }
        if skip("$") { return try variable("$" + word()) }
        rest = rest.drop { $0.properties.isWhitespace }
        if rest.first == "\"" || rest.first == "`" { return .constant(.string(try string())) }
        if let digit = rest.first(where: { !"+-.".unicodeScalars.contains($0) }), ("0"..."9").contains(digit) {
            let text = String(rest.prefix { $0.properties.isASCIIHexDigit || "+-.x".unicodeScalars.contains($0) })
            guard let value = Int(text).map(TemplateValue.int) ?? Double(text).map(TemplateValue.float) else {
                throw unexpected("a number")
            }
            rest = rest.dropFirst(text.count)
            return .constant(value)
        }
        if rest.first == "." { return .variable(".") }
        let name = word()
        if let value = ["true": TemplateValue.bool(true), "false": .bool(false), "nil": .nothing][name] {
            return .constant(value)
        }
        guard !name.isEmpty else { throw unexpected("a value") }
        guard purpose.functions[name] != nil else {
            let hint = EditDistance.hint(
                for: name,
                among: variables + purpose.functions.keys.sorted() + ["if", "else", "end", "range", "with"])
            throw Failure("unknown or unsupported function '\(name)'\(hint)")
        }
        return .call(name, [])
    }

    private func variable(_ name: String) throws -> Term {
        guard variables.contains(name) else {
            throw Failure("unknown variable '\(name)'" + EditDistance.hint(for: name, among: variables))
        }
        return .variable(name)
    }

    private mutating func nested<Value>(_ parse: (inout Self) throws -> Value) throws -> Value {
        depth += 1
        defer { depth -= 1 }
        guard depth <= GoTemplate.maxDepth else { throw Failure("nested more than \(GoTemplate.maxDepth) levels deep") }
        return try parse(&self)
    }

    private var isAtEnd: Bool {
        let next = rest.drop { $0.properties.isWhitespace }
        return next.isEmpty || ["}", "-}", "|", ")"].contains { next.starts(with: $0.unicodeScalars) }
    }

    private mutating func close() throws {
        if skip("-}}") {
            rest = rest.drop { $0.properties.isWhitespace }
        } else if !skip("}}") {
            throw unexpected("'}}'")
        }
    }

    private mutating func string() throws -> String {
        rest = rest.drop { $0.properties.isWhitespace }
        guard let literal = try? QueryScanner.literal(startOf: String(rest[..<endOfLiteral])) else {
            throw unexpected("a valid string in quotes")
        }
        rest = rest[endOfLiteral...]
        return literal
    }

    /// The position after the quote that closes the string at the start of `rest`.
    private var endOfLiteral: String.Index {
        var inside = rest.dropFirst()
        while let scalar = inside.popFirst(), scalar != rest.first {
            if scalar == "\\", rest.first != "`" { inside = inside.dropFirst() }
        }
        return inside.startIndex
    }

    private mutating func word() -> String {
        let word = rest.prefix { $0 == "_" || $0.properties.isAlphabetic || ("0"..."9").contains($0) }
        rest = rest[word.endIndex...]
        return String(word)
    }

    private mutating func take(until text: String) -> Substring.UnicodeScalarView {
        let end = rest.indices.first { rest[$0...].starts(with: text.unicodeScalars) } ?? rest.endIndex
        defer { rest = rest[end...] }
        return rest[..<end]
    }

    /// Consumes white space and `text`, if that comes next.
    private mutating func skip(_ text: String) -> Bool {
        let next = rest.drop { $0.properties.isWhitespace }
        guard next.starts(with: text.unicodeScalars) else { return false }
        rest = next.dropFirst(text.count)
        return true
    }

    private mutating func skip(keyword: String) -> Bool {
        let before = rest
        if skip(keyword), word().isEmpty { return true }
        rest = before
        return false
    }

    private func unexpected(_ expected: String) -> Failure {
        Failure(
            "expected \(expected) in the template, found "
                + (rest.isEmpty ? "the end" : String(rest.trimmed.prefix(20)).quoted))
    }
}
