package import ApusCoordination
import ApusText

/// An item, and where it is in its file.
struct LocatedItem {
    var item: ConfigItem
    var lines: ClosedRange<Int>
}

/// A value of a YAML or JSON document.
package struct ConfigNode: Sendable {
    package enum Content: Sendable {
        case scalar(String, ConfigItem.Kind)
        case list([ConfigNode])
        case mapping([Member])
    }

    package struct Member: Sendable {
        package let name: String
        package let line: Int
        package let node: ConfigNode
    }

    static let maximumDepth = 64
    /// Of all keys and values, written out: aliases can make a small file huge.
    static let maximumBytes = 1 << 20

    package let content: Content
    package let line: Int
    private var depth = 0
    private var leaves = 0
    private(set) var bytes = 0

    init(_ content: Content, line: Int) throws(ConfigRefusal) {
        self.content = content
        self.line = line
        if case .scalar(let text, _) = content {
            try Self.checkMarks(in: text, line: line)
            bytes = text.utf8.count
        }
        for member in members {
            try Self.checkMarks(in: member.name, line: member.line)
            depth = max(depth, member.node.depth + 1)
            leaves += member.node.leaves
            bytes += member.node.bytes + member.node.leaves * (member.name.utf8.count + 1)
        }
        leaves = max(1, leaves)
        try Self.check(depth: depth, line: line)
        guard bytes <= Self.maximumBytes else {
            throw .invalid("keys and values expand to more than \(Self.maximumBytes) bytes", line: line)
        }
    }

    static func check(depth: Int, line: Int) throws(ConfigRefusal) {
        if depth > maximumDepth { throw .invalid("nested more than \(maximumDepth) levels deep", line: line) }
    }

    /// Applies to the source and to decoded text, where escapes can produce runs of marks.
    static func checkMarks(in text: String, line: Int? = nil) throws(ConfigRefusal) {
        if CombiningMarks.exceed(in: text) { throw .invalid("the text has \(CombiningMarks.excess())", line: line) }
    }

    /// The elements of a list are called `[0]`, `[1]` and so on.
    var members: [Member] {
        switch content {
        case .scalar: []
        case .list(let nodes): nodes.enumerated().map { Member(name: "[\($0)]", line: $1.line, node: $1) }
        case .mapping(let members): members
        }
    }

    /// The leaves of a document.
    func flattened() throws(ConfigRefusal) -> [LocatedItem] {
        if case .scalar(_, let kind) = content, kind != .null {
            throw .invalid("expected keys with values (key: value), found a single value", line: line)
        }
        var items: [LocatedItem] = []
        try flatten(under: "", into: &items)
        try items.checkKeys()
        return items
    }

    private func flatten(under prefix: String, into items: inout [LocatedItem]) throws(ConfigRefusal) {
        var lines: [String: Int] = [:]
        for member in members {
            guard !member.name.isEmpty else { throw .invalid("the key is empty", line: member.line) }
            let key = prefix + (prefix.isEmpty || member.name.hasPrefix("[") ? "" : ".") + member.name
            if let first = lines.updateValue(member.line, forKey: key) {
                throw .duplicate(key, line: member.line, first: first)
            }
            guard member.node.depth == 0 else {
                try member.node.flatten(under: key, into: &items)
                continue
            }
            var item = ConfigItem(key: key, value: "")
            if case .scalar(let text, let kind) = member.node.content { (item.value, item.kind) = (text, kind) }
            items.append(LocatedItem(item: item, lines: member.line...member.line))
        }
    }
}

extension [LocatedItem] {
    func checkKeys() throws(ConfigRefusal) {
        var lines: [String: Int] = [:]
        for located in self {
            let (key, line) = (located.item.key, located.lines.lowerBound)
            guard !key.isEmpty else { throw .invalid("the key is empty", line: line) }
            if let scalar = key.unicodeScalars.first(where: \.isInvisible) {
                throw .invalid(
                    "the key has the invisible character \(scalar.escaped(asASCII: true))", line: line,
                    key: key.debugDescription)
            }
            if let first = lines.updateValue(line, forKey: key) { throw .duplicate(key, line: line, first: first) }
        }
    }
}

extension Unicode.Scalar {
    /// Control characters, and what comes along unseen when text is pasted.
    var isInvisible: Bool {
        value < 0x20 || (0x7F...0xA0).contains(value) || [0x200B, 0x2028, 0x2029, 0x3000, 0xFEFF].contains(value)
    }
}
