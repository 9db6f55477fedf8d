import ApusJSON
import Foundation

struct NacosServiceName: Hashable, Sendable {
    static let defaultNamespace = "public"
    static let defaultGroup = "DEFAULT_GROUP"
    private static let separator = "@@"

    let namespace: String
    let group: String
    let name: String

    /// `serviceName` may begin with its group, as in `GROUP@@name`.
    init(_ fields: LooseFields) throws {
        let parts = try fields.required("serviceName").components(separatedBy: Self.separator)
        let scope = Self.scope(fields)
        (namespace, group, name) = (scope.namespace, parts.count > 1 ? parts[0] : scope.group, parts[parts.count - 1])
        guard parts.count <= 2, !parts.contains(""), Self(inRegistry: inRegistry) == self else {
            throw Problem.badRequest(
                "A service is called name or group@@name, without further @@.", field: "serviceName")
        }
    }

    init(inRegistry text: String) {
        var parts = text.components(separatedBy: Self.separator)
        name = parts.removeLast()
        group = parts.popLast() ?? Self.defaultGroup
        namespace = parts.popLast() ?? Self.defaultNamespace
    }

    static func scope(_ fields: LooseFields) -> (namespace: String, group: String) {
        (fields.text("namespace", "namespaceId") ?? defaultNamespace, fields.text("groupName") ?? defaultGroup)
    }

    var withGroup: String { group + Self.separator + name }

    /// Omits the defaults, so that clients of all APIs find each other by the plain name.
    var inRegistry: String {
        if namespace != Self.defaultNamespace { return namespace + Self.separator + withGroup }
        return group == Self.defaultGroup ? name : withGroup
    }
}
