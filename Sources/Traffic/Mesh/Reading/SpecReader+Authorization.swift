import ApusAuthorization
import ApusDocuments
import ApusPatterns

extension SpecReader {
    private typealias Attributes = KeyValuePairs<String, RequestAttribute>

    private static let sourceFields: Attributes = [
        "principals": .principal, "namespaces": .namespace, "serviceAccounts": .serviceAccount,
        "trustDomains": .trustDomain, "requestPrincipals": .requestPrincipal, "ipBlocks": .sourceAddress,
        "remoteIpBlocks": .remoteAddress,
    ]
    private static let operationFields: Attributes = [
        "ports": .port, "methods": .method, "hosts": .host, "paths": .path,
    ]
    private static let conditionKeys: Attributes = [
        "source.ip": .sourceAddress, "remote.ip": .remoteAddress, "source.namespace": .namespace,
        "source.principal": .principal, "source.serviceAccount": .serviceAccount,
        "source.serviceaccount": .serviceAccount, "source.trustDomain": .trustDomain,
        "request.auth.principal": .requestPrincipal, "request.auth.audiences": .claim(["aud"]),
        "request.auth.presenter": .claim(["azp"]), "destination.ip": .destinationAddress, "destination.port": .port,
    ]

    func authorization(_ fields: PolicyFields, isDryRun: Bool) throws -> MeshPolicy.Spec {
        let action: MeshPolicy.Action =
            try fields["action"]?.choice(["ALLOW": .allow, "DENY": .deny, "AUDIT": .audit, "CUSTOM": .deny]) ?? .allow
        let rules = try fields.list("rules").map(rule)
        if action == .deny, rules.isEmpty {
            let node = try fields.require("action")
            let verb = try node.string() == "DENY" ? "denies" : "checks"
            throw node.error("\(try node.string()) without rules \(verb) nothing; 'rules: [{}]' \(verb) everything")
        }
        return .authorization(action, rules: rules, isDryRun: isDryRun)
    }

    /// Returns the name of the provider of a `CUSTOM` policy, or nil for any other.
    func provider(_ fields: PolicyFields, of spec: MeshPolicy.Spec) throws -> String? {
        guard case .authorization(_, let rules, let isDryRun) = spec else { return nil }
        guard let action = fields["action"], try action.string() == "CUSTOM" else {
            if let node = fields["provider"] { throw node.error("needs 'action: CUSTOM'") }
            return nil
        }
        guard !isDryRun else { throw action.error("a CUSTOM policy has no dry run") }
        guard !rules.contains(where: \.needsToken) else {
            throw try fields.require("rules").error(
                "a CUSTOM policy runs before tokens are verified, so it cannot use requestPrincipals or request.auth")
        }
        return try PolicyFields(fields.require("provider"), allowing: ["name"]).require("name").resourceName()
    }

    private func rule(_ node: PolicyNode) throws -> AuthorizationRule {
        let fields = try PolicyFields(node, allowing: ["from", "to", "when"])
        func alternatives(_ name: String, _ member: String, _ attributes: Attributes) throws -> [[RuleCondition]] {
            if let list = fields[name], try list.list().isEmpty {
                throw list.error("is empty; leave it out to match any \(member)")
            }
            return try fields.list(name).map {
                try conditions(PolicyFields($0, allowing: [member]).require(member), attributes)
            }
        }
        return AuthorizationRule(
            from: try alternatives("from", "source", Self.sourceFields),
            to: try alternatives("to", "operation", Self.operationFields),
            when: try fields.list("when").flatMap(when))
    }

    private func conditions(_ node: PolicyNode, _ attributes: Attributes) throws -> [RuleCondition] {
        func negated(_ name: String) -> String { "not" + name.prefix(1).uppercased() + name.dropFirst() }
        let fields = try PolicyFields(node, allowing: attributes.flatMap { [$0.key, negated($0.key)] })
        let conditions = try attributes.flatMap { try pair($0.value, fields[$0.key], not: fields[negated($0.key)]) }
        guard !conditions.isEmpty else { throw node.error("has no values; give it some, or leave it out to match any") }
        let used = conditions.map(\.attribute)
        if used.contains(.serviceAccount), used.contains(.principal) || used.contains(.namespace) {
            throw node.error("serviceAccounts cannot be combined with principals or namespaces")
        }
        return conditions
    }

    private func when(_ node: PolicyNode) throws -> [RuleCondition] {
        let fields = try PolicyFields(node, allowing: ["key", "values", "notValues"])
        let conditions = try pair(attribute(fields.require("key")), fields["values"], not: fields["notValues"])
        guard !conditions.isEmpty else { throw node.error("needs values or notValues") }
        return conditions
    }

    private func attribute(_ node: PolicyNode) throws -> RequestAttribute {
        let key = try node.string()
        if let known = Self.conditionKeys.first(where: { $0.key == key }) { return known.value }
        if key == UnsupportedField.serverName.rawValue { throw UnsupportedField.serverName.error(at: node) }
        if key.hasPrefix("experimental.envoy.filters.") { throw UnsupportedField.envoyFilters.error(at: node) }
        let stem = key.prefix { $0 != "[" }
        let names = key.dropFirst(stem.count + 1).dropLast().split(separator: "][", omittingEmptySubsequences: false)
        if key.hasSuffix("]"), names.allSatisfy({ !$0.isEmpty && !$0.contains(where: "[]'\"".contains) }) {
            if stem == "request.auth.claims" { return .claim(names.map(String.init)) }
            if stem == "request.headers", names.count == 1, Self.isHeaderName(names[0].trimmingPrefix(":")) {
                return .header(names[0].lowercased())
            }
        }
        let keys = ["request.headers[NAME]", "request.auth.claims[NAME]"] + Self.conditionKeys.map(\.key)
        throw node.error(
            "unknown key (supported: \(keys.joined(separator: ", ")))\(EditDistance.hint(for: key, among: keys))")
    }

    /// Reads a field and its `not…` form. As in Istio, an empty list adds no condition.
    private func pair(_ attribute: RequestAttribute, _ values: PolicyNode?, not: PolicyNode?) throws -> [RuleCondition]
    {
        try [(values, false), (not, true)].compactMap { node, isNegated in
            guard let node else { return nil }
            let patterns = try node.list().map { try pattern($0, for: attribute) }
            if patterns.isEmpty { warn(node, "an empty list restricts nothing") }
            return patterns.isEmpty ? nil : RuleCondition(attribute, values: patterns, isNegated: isNegated)
        }
    }

    private func pattern(_ node: PolicyNode, for attribute: RequestAttribute) throws -> ValuePattern {
        let text = try node.string()
        let pattern: ValuePattern
        do {
            pattern = try ValuePattern(text, for: attribute, namespace: namespace)
        } catch {
            throw node.error("\(text.yamlScalar): \(error.message)")
        }
        if pattern.hasLiteralStar {
            // Contrary to its documentation, Istio treats an inner `*` as a wildcard in this field.
            if attribute == .namespace { throw node.error("a * may only stand at the start or the end of a namespace") }
            warn(node, "only one * at the start or the end is a wildcard; any other stands for itself")
        }
        if attribute == .method, text != text.uppercased() { warn(node, "never matches: methods are in upper case") }
        if attribute == .path, !text.hasPrefix("/") && !text.hasPrefix("*") || text.contains("?") {
            warn(node, "never matches: a path begins with / and has no query")
        }
        return pattern
    }
}
