public import ApusCoordination

/// Where a workload's policies come from.
public struct MeshPolicySource: Sendable {
    /// The policy files and directories; nil uses the policies in the store.
    let paths: [String]?
    let store: (any CoordinationStore)?

    /// The policies that `apus mesh apply` has stored in the control plane. The workload also reports there.
    public static func store(_ store: any CoordinationStore) -> Self { Self(paths: nil, store: store) }

    /// YAML or JSON files, and directories of them. They are reloaded when they change.
    ///
    /// - Parameter store: receives the reports for `apus mesh check`.
    public static func files(_ paths: [String], reportingTo store: (any CoordinationStore)? = nil) -> Self {
        Self(paths: paths, store: store)
    }
}
