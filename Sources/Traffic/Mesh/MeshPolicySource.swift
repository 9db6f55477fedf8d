public import ApusCoordination

/// Where a workload's policies come from.
public struct MeshPolicySource: Sendable {
    /// Nil for the policies of the store.
    let paths: [String]?
    let store: (any CoordinationStore)?

    /// Those that `apus mesh apply` has put into the control plane, to which the workload also reports.
    public static func store(_ store: any CoordinationStore) -> Self { Self(paths: nil, store: store) }

    /// YAML or JSON files, and folders of them; they are read again when they change.
    ///
    /// - Parameter store: gets the reports for `apus mesh check`.
    public static func files(_ paths: [String], reportingTo store: (any CoordinationStore)? = nil) -> Self {
        Self(paths: paths, store: store)
    }
}
