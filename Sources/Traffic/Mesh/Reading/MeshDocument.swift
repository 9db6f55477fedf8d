package import ApusAuthorization
package import ApusDocuments
import ApusPatterns
import ApusPrimitives

/// A policy as it was written.
package struct MeshDocument: Hashable, Sendable {
    private static let group = "security.istio.io"

    package let policy: MeshPolicy
    /// Equivalent YAML, without the fields that the mesh does not use.
    package let text: String
    /// Warnings about settings that are valid but probably unintended, each with file and line.
    package let warnings: [String]
    private let created: String?

    /// The title with a checksum, which distinguishes versions of the same policy.
    var version: String { "\(policy.title)@\(CRC32C.checksum(text.utf8))" }

    /// Reads all policies or none. `namespace` is the default for those without one.
    ///
    /// - Returns: the policies, ordered by `creationTimestamp` and then by position; and the skipped objects.
    /// - Throws: `PolicyError` with the first error of each invalid policy.
    package static func read(
        _ texts: [PolicyText], namespace: String = "default"
    ) throws -> (documents: [MeshDocument], skipped: [String]) {
        var (documents, skipped, problems) = ([MeshDocument](), [String](), [String]())
        var origins: [String: String] = [:]
        func attempt(_ body: () throws -> Void) {
            do { try body() } catch { problems += (error as? PolicyError)?.problems ?? ["\(error)"] }
        }
        func add(_ node: PolicyNode) throws {
            let fields = try PolicyFields(node)
            let names = try node.entries().map(\.name)
            for name in names where name.hasPrefix("x-") { fields.ignore(name) }
            if !names.isEmpty, names.allSatisfy({ $0.hasPrefix("x-") }) { return }
            if try fields["kind"]?.string().hasSuffix("List") == true {
                return try fields.list("items").forEach { item in attempt { try add(item) } }
            }
            let read: MeshDocument?
            do {
                read = try Self.read(fields, namespace: namespace, isForGateway: false)
            } catch let error where (try? fields["kind"]?.string()) == "ConfigMap" {
                // The ConfigMap may be meant only for Istio. Skipping is safe: a missing provider denies requests.
                return skipped.append("\(node.origin): skipped ConfigMap: \(error)")
            }
            guard let document = read else {
                return skipped.append(
                    "\(node.origin): skipped \(try fields.require("kind").string()): not a security policy")
            }
            if let first = origins.updateValue(node.origin, forKey: document.policy.title) {
                throw node.error("\(document.policy.title) is also in \(first); rename or remove one")
            }
            documents.append(document)
        }
        for text in texts {
            attempt {
                let nodes = try PolicyNode.documents(in: text.text, file: text.name)
                // A file that a full disk or an editor left empty must not remove the workload's protection. Helm,
                // however, writes a file with only a separator and a comment for a template that is turned off.
                guard !nodes.isEmpty || texts.count > 1 && text.text.hasPrefix("---") else {
                    throw PolicyError("there is no policy in it; remove it", file: text.name)
                }
                for node in nodes { attempt { try add(node) } }
            }
        }
        guard problems.isEmpty else { throw PolicyError(problems: problems) }
        return (documents.sorted { $0.created ?? "~" < $1.created ?? "~" }, skipped)
    }

    /// Reads an `AuthorizationPolicy` or the mesh configuration for a gateway. Returns nil for any other document.
    ///
    /// - Throws: `PolicyError`.
    package static func readForGateway(_ node: PolicyNode, namespace: String) throws -> (MeshPolicy, [String])? {
        try read(PolicyFields(node), namespace: namespace, isForGateway: true).map { ($0.policy, $0.warnings) }
    }

    private static func read(_ fields: PolicyFields, namespace: String, isForGateway: Bool) throws -> MeshDocument? {
        if let nodes = try ExtensionProvider.nodes(in: fields), !nodes.isEmpty || fields["kind"] == nil {
            return try MeshDocument(providers: nodes, isForGateway: isForGateway)
        }
        return try kind(of: fields).map {
            try MeshDocument($0, fields, defaultNamespace: namespace, isForGateway: isForGateway)
        }
    }

    private init(providers nodes: [PolicyNode], isForGateway: Bool) throws {
        var providers: [ExtensionProvider] = []
        for node in nodes {
            let provider = try ExtensionProvider.read(node, sendsBody: isForGateway)
            guard !providers.contains(where: { $0.name == provider.name }) else {
                throw node.error("the provider \(provider.name) is defined twice")
            }
            providers.append(provider)
        }
        let entries = try nodes.map { "\n- " + (try $0.yaml(indent: "  ").drop(while: \.isWhitespace)) }
        policy = MeshPolicy(providers: providers)
        text = "extensionProviders:\(entries.isEmpty ? " []" : entries.joined())\n"
        warnings = []
        created = nil
    }

    /// Returns the kind of a policy, or nil for an object that is skipped.
    private static func kind(of fields: PolicyFields) throws -> MeshPolicy.Kind? {
        let (kindNode, versionNode) = (try fields.require("kind"), try fields.require("apiVersion"))
        let (name, version) = (try kindNode.string(), try versionNode.string())
        let names = MeshPolicy.Kind.allCases.map(\.rawValue)
        let group = version.split(separator: "/").dropLast().joined()
        // A policy with a mistyped group must not be mistaken for an object of another product.
        let mayBeOurs =
            !group.contains(".") || group.contains("istio")
            || EditDistance.nearest(to: group, among: [Self.group]) != nil
        guard group == Self.group || mayBeOurs && EditDistance.nearest(to: name, among: names) != nil else {
            return nil
        }
        if let kind = MeshPolicy.Kind(rawValue: name) {
            return try versionNode.choice(["security.istio.io/v1": kind, "security.istio.io/v1beta1": kind])
        }
        return try kindNode.value(names.joined(separator: " or ")) { _ in MeshPolicy.Kind?.none }
    }

    private init(_ kind: MeshPolicy.Kind, _ fields: PolicyFields, defaultNamespace: String, isForGateway: Bool) throws {
        fields.ignore("metadata", "spec", "status")
        try fields.refuseOthers()
        let metadata = try PolicyFields(fields.require("metadata"), allowing: Self.metadataFields)
        let name = try metadata.require("name").resourceName()
        let namespace = try metadata["namespace"]?.resourceName() ?? defaultNamespace
        let dryRun = try metadata["annotations"].flatMap { try PolicyFields($0)["istio.io/dry-run"] }
        let isDryRun = try dryRun?.bool() ?? false
        if let dryRun, isDryRun, kind != .authorization {
            throw dryRun.error("only an AuthorizationPolicy has a dry run")
        }
        // Istio treats a missing `spec` as an empty one.
        let spec = try fields["spec"] ?? PolicyNode.documents(in: "{}", file: fields.node.file)[0]
        let reader = SpecReader(namespace: namespace, isForGateway: isForGateway)
        policy = try reader.policy(kind, name: name, spec: spec, isDryRun: isDryRun)
        warnings = reader.warnings
        created = try metadata["creationTimestamp"]?.string()
        text = """
            apiVersion: \(Self.group)/v1
            kind: \(kind.rawValue)
            metadata:
              name: \(name.yamlScalar)
              namespace: \(namespace.yamlScalar)\(isDryRun ? "\n  annotations:\n    istio.io/dry-run: \"true\"" : "")
            spec:\(try spec.yaml(indent: "  "))

            """
    }

    /// The metadata fields of Kubernetes. Others are rejected: a mistyped `namespace` would leave a workload unguarded.
    private static let metadataFields = [
        "name", "namespace", "labels", "annotations", "creationTimestamp", "uid", "resourceVersion", "generation",
        "managedFields", "ownerReferences", "finalizers", "selfLink", "generateName", "deletionTimestamp",
        "deletionGracePeriodSeconds",
    ]

    package static func isName(_ text: String, maxLength: Int = 253) -> Bool {
        (1...maxLength).contains(text.utf8.count)
            && text.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "-._".contains($0)) }
    }
}
