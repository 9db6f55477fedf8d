import ApusCoordination
import ApusDocuments

struct LocatedItem {
    var item: ConfigItem
    var lines: ClosedRange<Int>
}

extension ConfigNode {
    func flattened() throws(ConfigError) -> [LocatedItem] {
        if case .scalar(_, let kind) = content, kind != .null {
            throw .invalid("expected keys with values (key: value), found a single value", line: line)
        }
        var items: [LocatedItem] = []
        try flatten(under: "", into: &items)
        try items.checkKeys()
        return items
    }

    private func flatten(under prefix: String, into items: inout [LocatedItem]) throws(ConfigError) {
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
            if case .scalar(let text, let kind) = member.node.content {
                (item.value, item.kind) = (text, ConfigItem.Kind(kind))
            }
            items.append(LocatedItem(item: item, lines: member.line...member.line))
        }
    }
}

extension ConfigItem.Kind {
    fileprivate init(_ kind: ConfigNode.Kind) {
        switch kind {
        case .string: self = .string
        case .number: self = .number
        case .bool: self = .bool
        case .null: self = .null
        }
    }
}

extension [LocatedItem] {
    /// As in Spring, a key that is given again keeps its position and takes the later value.
    var effectiveItems: [ConfigItem] {
        var latest: [String: ConfigItem] = Dictionary(map { ($0.item.key, $0.item) }) { $1 }
        return compactMap { latest.removeValue(forKey: $0.item.key) }
    }

    /// Expands Spring's shorthand in properties files, `hosts[]=a,b`.
    func expandingLists() throws(ConfigError) -> [LocatedItem] {
        var expanded: [LocatedItem] = []
        var keyBytes: Int = 0
        for located in self {
            guard located.item.key.hasSuffix("[]") else {
                expanded.append(located)
                continue
            }
            let values: [Substring] = located.item.value.split(separator: ",", omittingEmptySubsequences: false)
            keyBytes += values.count * located.item.key.utf8.count
            guard keyBytes <= ConfigFormat.maximumBytes else {
                throw .invalid(
                    "lists expand to more than \(ConfigFormat.maximumBytes) bytes", line: located.lines.lowerBound)
            }
            expanded += values.enumerated().map { index, value in
                let key: String = "\(located.item.key.dropLast(2))[\(index)]"
                return LocatedItem(
                    item: ConfigItem(key: key, value: String(value.drop { $0 == " " })), lines: located.lines)
            }
        }
        return expanded
    }

    func checkKeys() throws(ConfigError) {
        for located in self {
            let (key, line) = (located.item.key, located.lines.lowerBound)
            guard !key.isEmpty else { throw .invalid("the key is empty", line: line) }
            if let scalar = key.unicodeScalars.first(where: \.isInvisible) {
                throw .invalid(
                    "the key has the invisible character \(scalar.escaped(asASCII: true))", line: line,
                    key: key.debugDescription)
            }
        }
    }
}

extension Unicode.Scalar {
    /// Whether this is a control character, or an invisible one that often comes with pasted text.
    var isInvisible: Bool {
        value < 0x20 || (0x7F...0xA0).contains(value) || [0x200B, 0x2028, 0x2029, 0x3000, 0xFEFF].contains(value)
    }
}
