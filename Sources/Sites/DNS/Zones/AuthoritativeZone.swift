import ApusDocuments

/// The records of one zone, with everything that responses need precomputed.
struct AuthoritativeZone: Sendable {
    struct RecordSet {
        let kind: DNSRecord.Kind
        /// Their `name` is nil.
        var records: [DNSRecord]
        /// The addresses of the hosts that the records refer to.
        var additionals: [DNSRecord] = []
        /// How many leading `additionals` are glue, for hosts below the set's own name.
        var glueCount = 0
    }

    /// An existing name. One without records is an empty non-terminal (RFC 8020).
    struct Node {
        var sets: [RecordSet] = []
        /// The index of the steered name that gives its addresses.
        var steered: Int?
        /// The delegation point at or above this name, if any.
        var cut: DNSName?
        /// The ancestor whose DNAME record redirects this name (RFC 6672).
        var redirection: DNSName?
        var wildcard: DNSName?

        subscript(kind: DNSRecord.Kind) -> RecordSet? { sets.first { $0.kind == kind } }
    }

    private static let maxWarnings: Int = 100

    let apex: DNSName
    /// The SOA record, with the time for which resolvers may remember a negative answer (RFC 2308, 3).
    let denial: [DNSRecord]
    private(set) var nodes: [DNSName: Node] = [:]
    private(set) var recordCount = 0
    /// Valid input that is probably a mistake.
    private(set) var warnings: [String]
    private var hasRedirections: Bool = false

    init(_ lines: [ZoneFile.Line], file: String, warnings: [String] = []) throws(PolicyError) {
        self.warnings = warnings
        guard let start = lines.first(where: { $0.record.kind == .authority }) else {
            throw PolicyError("the zone has no SOA record", file: file)
        }
        var denial = start.record.named(start.owner)
        denial.timeToLive = min(denial.timeToLive, denial.negativeSeconds)
        (apex, self.denial) = (start.owner, [denial])
        nodes[apex] = Node()
        var seen = Set<DNSRecord>()
        for line in lines {
            let identity = DNSRecord(name: line.owner, kind: line.record.kind, data: line.record.data)
            if seen.insert(identity).inserted { try add(line) }
        }
        guard nodes[apex]?[.nameServer] != nil else { throw start.error("\(apex) has no NS record") }
        for (name, node) in nodes { nodes[name] = completed(node, at: name) }
        self.warnings += lines.compactMap { line in warning(about: line).map { line.error($0).description } }
        if case let omitted = self.warnings.count - Self.maxWarnings, omitted > 0 {
            self.warnings = self.warnings.prefix(Self.maxWarnings) + ["\(file): \(omitted) more warnings are not shown"]
        }
    }

    /// The node that answers for `name`: its own, a wildcard (RFC 4592), or one of a delegation or DNAME above it.
    func node(for name: DNSName) -> Node? {
        if let node = nodes[name] { return node }
        var above = name.parent
        while let name = above {
            if let node = nodes[name] {
                if node.cut != nil || node.redirection != nil { return node }
                if hasRedirections, node[.redirection] != nil { return Node(redirection: name) }
                return node.wildcard.flatMap { nodes[$0] }
            }
            above = name.parent
        }
        return nil
    }

    /// Marks a name of this zone, which must not be delegated, as steered. Returns false if it already has addresses,
    /// or is an alias or redirected.
    mutating func steer(_ name: DNSName, as index: Int) -> Bool {
        guard node(for: name)?.redirection == nil else { return false }
        create(name)
        guard [.ipv4, .ipv6, .alias].allSatisfy({ nodes[name]?[$0] == nil }) else { return false }
        nodes[name]?.steered = index
        return true
    }

    private mutating func create(_ name: DNSName) {
        guard nodes[name] == nil, let parent = name.parent else { return }
        create(parent)
        nodes[name] = Node()
        if name.isWildcard { nodes[parent]?.wildcard = name }
    }

    private mutating func add(_ line: ZoneFile.Line) throws(PolicyError) {
        let (name, record) = (line.owner, line.record.named(nil))
        guard name.isWithin(apex) else {
            return warnings.append(line.error("\(name) is outside the zone \(apex), and is ignored").description)
        }
        create(name)
        // Remove the node while it changes, to avoid a copy-on-write of a large set.
        var node = nodes.removeValue(forKey: name) ?? Node()
        if record.kind == .authority, name != apex || node[.authority] != nil {
            throw line.error("a zone has only one SOA record")
        }
        let isAliasAllowed: Bool = record.kind != .alias || (name != apex && node.sets.allSatisfy(\.kind.mayJoinAlias))
        guard isAliasAllowed, node[.alias] == nil || record.kind.mayJoinAlias else {
            throw line.error("\(name) has a CNAME record, and so can have no other")
        }
        if record.kind == .redirection {
            guard node[.redirection] == nil else { throw line.error("\(name) can have only one DNAME record") }
            hasRedirections = true
        }
        guard record.kind != .nameServer || !name.isWildcard else { throw line.error("a wildcard cannot be delegated") }
        if let index = node.sets.firstIndex(where: { $0.kind == record.kind }) {
            // RFC 2181, 5.2.
            var record = record
            let first = node.sets[index].records[0].timeToLive
            if record.timeToLive != first {
                warnings.append(
                    line.error("records of one name and type share a TTL; the first, \(first), applies").description)
                record.timeToLive = first
            }
            node.sets[index].records.append(record)
        } else {
            node.sets.append(RecordSet(kind: record.kind, records: [record]))
        }
        nodes[name] = node
        recordCount += 1
    }

    private func cut(above name: DNSName) -> DNSName? {
        name.ancestry.prefix { $0 != apex }.last { nodes[$0]?[.nameServer] != nil }
    }

    private func completed(_ node: Node, at name: DNSName) -> Node {
        var node = node
        node.cut = cut(above: name)
        // Between a delegation and a DNAME, the one nearer to the apex wins.
        if hasRedirections,
            let owner = name.ancestry.dropFirst().reversed().first(where: { nodes[$0]?[.redirection] != nil }),
            cut(above: owner) == nil
        {
            node.cut = nil
            node.redirection = owner
        }
        for (index, set) in node.sets.enumerated() where [.nameServer, .mail, .service].contains(set.kind) {
            var seen = Set<DNSName>()
            // Addresses below a delegation may serve only as glue for name servers.
            let hosts = set.records.compactMap(\.target).filter {
                seen.insert($0).inserted && nodes[$0] != nil && (set.kind == .nameServer || cut(above: $0) == nil)
            }
            let glue = hosts.filter { $0.isWithin(name) }.flatMap(addresses)
            node.sets[index].additionals = glue + hosts.filter { !$0.isWithin(name) }.flatMap(addresses)
            node.sets[index].glueCount = glue.count
        }
        return node
    }

    private func addresses(of host: DNSName) -> [DNSRecord] {
        [.ipv4, .ipv6].flatMap { nodes[host]?[$0]?.records ?? [] }.map { $0.named(host) }
    }

    private func warning(about line: ZoneFile.Line) -> String? {
        let (kind, target) = (line.record.kind, line.record.target)
        for name in [line.owner, target ?? .root] where apex != .root && name.isWithin(apex) {
            let isDoubled = name.wire.dropLast(apex.wire.count).suffix(apex.wire.count - 1) == apex.wire.dropLast()
            if isDoubled { return "\(name) has the zone's name twice; is the dot at its end missing?" }
        }
        if kind == .nameServer, let target, target.isWithin(line.owner), addresses(of: target).isEmpty {
            return "the name server \(target) has no A or AAAA record"
        }
        if let owner = nodes[line.owner]?.redirection {
            return "the record is never served, because \(owner) has a DNAME record"
        }
        guard let cut = nodes[line.owner]?.cut, kind != .ipv4, kind != .ipv6,
            cut != line.owner || (kind != .nameServer && kind != .delegationSigner)
        else { return nil }
        return "the record is never served, because \(cut) is delegated"
    }
}
