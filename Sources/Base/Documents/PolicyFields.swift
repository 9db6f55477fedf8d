import ApusPatterns

/// The members of a mapping. It records which were read, so that unknown ones can be rejected.
package final class PolicyFields {
    package let node: PolicyNode
    private let entries: [(name: String, node: PolicyNode)]
    private var asked: Set<String> = []

    package init(_ node: PolicyNode) throws {
        self.node = node
        entries = try node.entries()
    }

    /// Rejects other members up front, so that a mistyped name is reported as such, not as a missing one.
    package convenience init(_ node: PolicyNode, allowing names: [String]) throws {
        try self.init(node)
        asked.formUnion(names)
        try refuseOthers()
    }

    package subscript(name: String) -> PolicyNode? {
        asked.insert(name)
        return entries.first { $0.name == name && !$0.node.isNull }?.node
    }

    /// Nil if the member is absent, null or the empty string, which Alertmanager and client-go treat alike.
    package func nonEmpty(_ name: String) -> PolicyNode? { self[name].flatMap { (try? $0.string()) == "" ? nil : $0 } }

    package func require(_ name: String) throws -> PolicyNode {
        if let member = self[name] { return member }
        let found = entries.filter { !$0.node.isNull }.prefix(10).map(\.name).joined(separator: ", ")
        throw node.error("'\(name)' is missing" + (found.isEmpty ? "" : " (found: \(found))"))
    }

    package func list(_ name: String) throws -> [PolicyNode] { try self[name]?.list() ?? [] }

    /// Accepts members that have no effect on traffic.
    package func ignore(_ names: String...) { asked.formUnion(names) }

    package func allowOne(of names: String...) throws {
        let given = names.filter { self[$0] != nil }
        if given.count > 1 { throw try require(given[1]).error("cannot be combined with '\(given[0])'") }
    }

    package func refuseOthers() throws {
        guard let other = entries.first(where: { !asked.contains($0.name) }) else { return }
        let hint = EditDistance.hint(for: other.name, among: asked.sorted())
        throw other.node.error(
            "unknown or unsupported field (supported: \(asked.sorted().joined(separator: ", ")))\(hint)")
    }
}
