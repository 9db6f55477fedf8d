import ApusDocuments
import ApusTraffic

extension PolicyNode {
    func service(in namespace: String) throws -> ServiceName {
        ServiceName(try hostPattern().description, namespace: namespace)
    }

    func portSelector() throws -> Int { try fields { try $0.require("number").port() } }

    /// Reads a limit. Returns nil for 0, which means no limit.
    func limit() throws -> Int? {
        let count = try int(in: 0...Int(UInt32.max))
        return count == 0 ? nil : count
    }

    func percentValue() throws -> Double { try fields { try $0["value"]?.share() ?? 0 } }

    /// Reads Istio's `StringMatch`. An empty one tests for presence.
    func stringMatch() throws -> TextMatch {
        try fields { fields in
            try fields.allowOne(of: "exact", "prefix", "regex")
            if let text = fields["exact"] { return .exact(try text.string()) }
            if let pattern = fields["regex"] { return try pattern.string() == "*" ? .any : .regex(pattern.regex()) }
            return .prefix(try fields["prefix"]?.string() ?? "")
        }
    }

    /// Reads `set` and `add`, which are mappings, and `remove`, which is a list.
    func readHeaderOperations(into changes: inout HeaderChanges, _ syntax: HeaderSyntax) throws {
        try fields { fields in
            for (name, node) in try fields["set"]?.entries() ?? [] { try changes.set(name, to: node, syntax) }
            for (name, node) in try fields["add"]?.entries() ?? [] {
                changes.add.append(try syntax.header(named: node.editableHeader(name), node))
            }
            changes.remove += try fields.list("remove").map { try $0.editableHeader($0.string()) }
        }
    }

    func istioHeaders(request: inout HeaderChanges, response: inout HeaderChanges) throws {
        try fields {
            try $0["request"]?.readHeaderOperations(into: &request, .istio)
            try $0["response"]?.readHeaderOperations(into: &response, .istio)
        }
    }
}

extension KubernetesObject {
    func isExported(to other: String, _ spec: PolicyFields) throws -> Bool {
        let namespaces = try spec["exportTo"]?.strings().map { $0 == "." ? namespace : $0 } ?? []
        return namespaces.isEmpty || namespaces.contains("*") || namespaces.contains(other)
    }
}

extension PolicyDraft {
    /// Whether `exportTo` includes the gateway's namespace.
    func isExported(_ object: KubernetesObject, _ spec: PolicyFields) throws -> Bool {
        guard let node = spec["exportTo"], try !object.isExported(to: site.namespace, spec) else { return true }
        warn(node, "\(object.title) has no effect, since the gateway's 'namespace' is \(site.namespace)")
        return false
    }
}
