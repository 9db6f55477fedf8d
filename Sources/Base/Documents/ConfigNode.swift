import ApusText

package struct ConfigNode: Sendable {
    package enum Kind: Sendable { case string, number, bool, null }

    package enum Content: Sendable {
        case scalar(String, Kind)
        case list([ConfigNode])
        case mapping([Member])
    }

    package struct Member: Sendable {
        package let name: String
        package let line: Int
        package let node: ConfigNode
    }

    package static let maximumDepth = 64
    /// The maximum size of all keys and values after expansion, since aliases can make a small file huge.
    static let maximumBytes = 1 << 20

    package let content: Content
    package let line: Int
    package private(set) var depth = 0
    private var leaves = 0
    private(set) var bytes = 0

    init(_ content: Content, line: Int) throws(DocumentError) {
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

    static func check(depth: Int, line: Int) throws(DocumentError) {
        if depth > maximumDepth { throw .invalid("nested more than \(maximumDepth) levels deep", line: line) }
    }

    /// Applies to the source and to decoded text, where escapes can produce runs of marks.
    package static func checkMarks(in text: String, line: Int? = nil) throws(DocumentError) {
        if CombiningMarks.exceed(in: text) { throw .invalid("the text has \(CombiningMarks.excess())", line: line) }
    }

    /// The elements of a list are called `[0]`, `[1]` and so on.
    package var members: [Member] {
        switch content {
        case .scalar: []
        case .list(let nodes): nodes.enumerated().map { Member(name: "[\($0)]", line: $1.line, node: $1) }
        case .mapping(let members): members
        }
    }
}
