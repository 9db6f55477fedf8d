import ApusDocuments

/// The namespaces from which routes or listeners may attach.
struct NamespaceRule {
    private struct Requirement {
        let key: String
        /// Nil for any value.
        var values: [String]?
        var isNegated = false
    }

    private static let nameLabel = "kubernetes.io/metadata.name"
    static let nobody = NamespaceRule(requirements: [Requirement(key: nameLabel, values: [])])

    private var requirements: [Requirement] = []

    static func only(_ namespace: String) -> Self {
        Self(requirements: [Requirement(key: nameLabel, values: [namespace])])
    }

    static func read(_ fields: PolicyFields, owner: String, default standard: Self) throws -> Self {
        let selected = try fields["selector"]?.fields { selector in
            let labels = try selector["matchLabels"]?.labels() ?? [:]
            let expressions = try selector.list("matchExpressions").map { try $0.fields(requirement) }
            return Self(requirements: labels.map { Requirement(key: $0.key, values: [$0.value]) } + expressions)
        }
        return try fields["from"]?.choice([
            "Same": only(owner), "All": Self(), "Selector": selected ?? nobody, "None": nobody,
        ])
            ?? standard
    }

    private static func requirement(_ fields: PolicyFields) throws -> Requirement {
        let (key, values) = (try fields.require("key").string(), try fields["values"]?.strings() ?? [])
        return try fields.require("operator").choice([
            "In": Requirement(key: key, values: values),
            "NotIn": Requirement(key: key, values: values, isNegated: true),
            "Exists": Requirement(key: key), "DoesNotExist": Requirement(key: key, isNegated: true),
        ])
    }

    func allows(_ namespace: String, in draft: PolicyDraft) -> Bool {
        var labels = draft.all(.namespace).first { $0.name == namespace }?.labels ?? [:]
        labels[Self.nameLabel] = namespace
        return requirements.allSatisfy { requirement in
            (labels[requirement.key].map { requirement.values?.contains($0) ?? true } ?? false) != requirement.isNegated
        }
    }
}
