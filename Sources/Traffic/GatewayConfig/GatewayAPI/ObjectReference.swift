import ApusDocuments

struct ObjectReference {
    let node: PolicyNode
    let kind: String
    let namespace: String
    let name: String
    private let group: String

    /// - Parameter kinds: the supported kinds; the first is the default.
    init(_ fields: PolicyFields, from owner: KubernetesObject, kinds: String...) throws {
        node = fields.node
        group = try fields["group"]?.string() ?? ""
        kind = try fields["kind"]?.value(kinds.joined(separator: " or ")) { kinds.contains($0) ? $0 : nil } ?? kinds[0]
        namespace = try fields["namespace"]?.hostName() ?? owner.namespace
        name = try fields.require("name").hostName()
    }

    var qualifiedName: String { "\(namespace)/\(name)" }
    var title: String { "\(kind) \(qualifiedName)" }
    var service: ServiceName { ServiceName(name, namespace: namespace) }

    /// A reference to another namespace needs a `ReferenceGrant` there.
    func isGranted(to owner: KubernetesObject, by grants: [ReferenceGrant]) -> Bool {
        namespace == owner.namespace
            || grants.contains { grant in
                grant.namespace == namespace && grant.from.contains { $0 == (owner.kind.rawValue, owner.namespace) }
                    && grant.to.contains { $0.kind == "\(group)/\(kind)" && $0.name ?? name == name }
            }
    }
}

/// Allows references to objects of a namespace. Kinds are written `group/kind`.
struct ReferenceGrant {
    let namespace: String
    let from: [(kind: String, namespace: String)]
    let to: [(kind: String, name: String?)]

    init(_ object: KubernetesObject, _ spec: PolicyFields) throws {
        func kind(_ fields: PolicyFields) throws -> String {
            try "\(fields["group"]?.string() ?? "")/\(fields.require("kind").string())"
        }
        namespace = object.namespace
        from = try spec.require("from").list().map {
            try $0.fields { try (kind($0), $0.require("namespace").string()) }
        }
        to = try spec.require("to").list().map { try $0.fields { try (kind($0), $0["name"]?.string()) } }
    }
}
