import ApusAuthorization
import ApusDocuments
import ApusIdentity
import ApusKV
import ApusPrimitives

/// The store keys of policies and reports. `v1` is the version of their formats.
enum MeshKeys {
    /// The prefix of policies. It is followed by `NAMESPACE/KIND/NAME`, and the value is the policy's YAML.
    static let policies: Bytes = "apus/mesh/policies/v1/"
    /// A random value that is written once. If it is missing or changes, the store has lost its data.
    static let marker: Bytes = TrustDomain.policyMarker
    /// The `extensionProviders` of the mesh.
    static let providers: Bytes = policies + "providers"
    /// The prefix of reports. It is followed by `NAMESPACE/NAME/INSTANCE`, and the value is a `WorkloadReport` in JSON.
    static let reports: Bytes = "apus/mesh/reports/v1/"
    /// Writing this key asks all workloads to update their reports.
    static let reportRequest: Bytes = "apus/mesh/question/v1"

    static func policy(_ kind: MeshPolicy.Kind, namespace: String, name: String) -> Bytes {
        policies + Bytes("\(namespace)/\(kind.rawValue)/\(name)")
    }
}

extension MeshDocument {
    var key: Bytes {
        policy.providers == nil
            ? MeshKeys.policy(policy.kind, namespace: policy.namespace, name: policy.name) : MeshKeys.providers
    }

    /// - Throws: `PolicyError`, with the key instead of a file name.
    init(stored pair: KeyValue) throws {
        let key = pair.key.text
        let namespace = String(key.dropFirst(MeshKeys.policies.count).prefix { $0 != "/" })
        do {
            let documents = try Self.read([PolicyText(name: key, text: pair.value.text)], namespace: namespace)
                .documents
            guard documents.count == 1, documents[0].key == pair.key else {
                throw PolicyError("expected the one policy that the key names as NAMESPACE/KIND/NAME", file: key)
            }
            self = documents[0]
        } catch let error as PolicyError {
            let advice = "replace it with `apus mesh apply FILE`, or remove it with `apus ctl del \(key)`"
            throw PolicyError(problems: error.problems.map { "\($0); \(advice)" })
        }
    }
}
