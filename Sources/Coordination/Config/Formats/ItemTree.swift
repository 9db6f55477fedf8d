import ApusCoordination
import ApusDocuments
import Foundation

/// Items nested by their keys. Keys that cannot nest, such as `a` beside `a.b`, stay dotted.
enum ItemTree {
    case leaf(ConfigItem)
    case list([ItemTree])
    case mapping([(name: String, value: ItemTree)])

    /// An item and the rest of its key, split into `.name` and `[index]` steps.
    private typealias Entry = (steps: ArraySlice<String>, item: ConfigItem)

    init(_ items: [ConfigItem]) {
        self = Self.nest(items.map { (Self.steps(of: $0.key)[...], $0) }) ?? .mapping(items.map { ($0.key, .leaf($0)) })
    }

    private static func steps(of key: String) -> [String] {
        var steps = key.hasPrefix("[") ? [] : ["."]
        var isBracketed = false
        for character in key {
            if steps.isEmpty || (!isBracketed && (character == "." || character == "[")) { steps.append("") }
            steps[steps.count - 1].append(character)
            if character == "[" || character == "]" { isBracketed = character == "[" }
        }
        return steps.count > ConfigNode.maximumDepth || steps.contains(".") ? ["." + key] : steps
    }

    private static func nest(_ entries: [Entry]) -> ItemTree? {
        if entries.count == 1, entries[0].steps.isEmpty { return .leaf(entries[0].item) }
        var (order, groups) = ([String](), [String: [Entry]]())
        for entry in entries {
            guard let step = entry.steps.first else { return nil }
            if groups[step] == nil { order.append(step) }
            groups[step, default: []].append((entry.steps.dropFirst(), entry.item))
        }
        let trees = groups.compactMapValues(nest)
        let elements = order.indices.compactMap { trees["[\($0)]"] }
        if !order.isEmpty, elements.count == order.count { return .list(elements) }
        return .mapping(
            order.flatMap { step -> [(name: String, value: ItemTree)] in
                let name = String(step.unicodeScalars.dropFirst(step.utf8.first == UInt8(ascii: ".") ? 1 : 0))
                if let tree = trees[step] { return [(name, tree)] }
                return groups[step, default: []].map { (name + $0.steps.joined(), .leaf($0.item)) }
            })
    }

    func json(indent: String = "") -> String {
        let inner = indent + "  "
        func block(_ parts: [String]) -> String {
            parts.isEmpty ? "" : "\n" + parts.map { inner + $0 }.joined(separator: ",\n") + "\n" + indent
        }
        switch self {
        case .leaf(let item):
            return item.kind == .string ? Self.quoted(item.value) : item.kind == .null ? "null" : item.value
        case .list(let trees): return "[\(block(trees.map { $0.json(indent: inner) }))]"
        case .mapping(let members):
            return "{\(block(members.map { "\(Self.quoted($0.name)): \($0.value.json(indent: inner))" }))}"
        }
    }

    var yamlLines: [String] {
        switch self {
        case .leaf(let item): return [item.kind == .string ? Self.plainOrQuoted(item.value) : json()]
        case .list(let trees): return trees.flatMap { $0.yamlLines.enumerated().map { ($0 == 0 ? "- " : "  ") + $1 } }
        case .mapping(let members) where members.isEmpty: return ["{}"]
        case .mapping(let members):
            return members.flatMap { name, value -> [String] in
                let key = Self.plainOrQuoted(name)
                if case .leaf = value { return value.yamlLines.map { "\(key): \($0)" } }
                return ["\(key):"] + value.yamlLines.map { "  " + $0 }
            }
        }
    }

    /// Leaves a string unquoted only if both YAML 1.1 and 1.2 read it as a string.
    private static func plainOrQuoted(_ text: String) -> String {
        let isWord =
            text.first?.isLetter == true && text.allSatisfy { $0.isLetter || $0.isNumber || "-_./".contains($0) }
        let isKeyword = ["true", "false", "null", "yes", "no", "on", "off", "y", "n"].contains(text.lowercased())
        return isWord && !isKeyword ? text : quoted(text)
    }

    private static func quoted(_ text: String) -> String {
        let body = text.unicodeScalars.map { scalar in
            switch scalar {
            case "\"", "\\": "\\\(scalar)"
            case "\n": "\\n"
            default: scalar.isInvisible ? String(format: "\\u%04X", scalar.value) : String(scalar)
            }
        }
        return "\"\(body.joined())\""
    }
}
