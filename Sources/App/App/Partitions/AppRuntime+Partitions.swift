import ApusCoordination
package import ServiceLifecycle

extension AppRuntime {
    /// After this time, a process serves the keys of those partitions that run.
    private static let partitionTimeout: Duration = .seconds(20)

    /// Returns whether this process runs a component by `partitionOwner`, instead of adding it itself.
    package func isPartitioned(_ component: String) -> Bool {
        data.partitions != nil && layout.partitionedSchemas.contains { $0.name == component }
    }

    /// Returns the service that runs this process's share of the partitions, or nil if it has no partitioned data.
    ///
    /// - Parameter build: is called whenever the process takes a partition over, with a runtime whose `partition` is set. It
    ///   must `add` each of the instances to that runtime.
    package func partitionOwner(
        build: @escaping @Sendable (inout AppRuntime, [ComponentInstance]) async throws -> Void
    ) -> (any Service)? {
        let instances: [ComponentInstance] = partitionedInstances
        guard let set = data.partitions, let first = instances.first else { return nil }
        let process = "\(layout.application)-\(first.suffix)"
        let databases: [ComponentDatabase] = instances.flatMap { data.databases(of: $0.component) }
        let isOutdated: @Sendable () -> Bool = { databases.contains(where: \.isOutdated) }
        return PartitionOwner(of: set, store: store, process: process, logger: logger, isOutdated: isOutdated) {
            partition in
            var runtime = running(partition)
            try await build(&runtime, instances.map { $0.inPartition(partition.number) })
            return runtime.hosts
        }
    }

    /// The first instance of each partitioned component, after which its instances in the partitions are named.
    private var partitionedInstances: [ComponentInstance] {
        var seen: Set<String> = []
        return settings.instances.filter { isPartitioned($0.component) && seen.insert($0.component).inserted }
    }

    /// Returns when every partition can be called, in any process.
    func waitForPartitions() async {
        guard let catalog = data.partitions?.catalog else { return }
        try? await Deadline.within(Self.partitionTimeout) { [directory] in
            for await _ in directory.changes() {
                let isComplete = catalog.components.allSatisfy { component in
                    Set(directory.instances(of: component).compactMap(servedPartition)).isSuperset(of: catalog.origin)
                }
                if isComplete { return }
            }
        }
    }

    /// Returns nil for the stale registration of a crashed process with the same name, whose port is closed.
    private func servedPartition(of instance: ServiceInstance) -> Int? {
        guard let number = instance.partition?.number else { return nil }
        let hasOwnID: Bool = partitionedInstances.contains { $0.inPartition(number).id == instance.id }
        return hasOwnID && !instance.isInLocalPartition ? nil : number
    }
}

extension ComponentInstance {
    fileprivate var suffix: Substring { id.dropFirst(component.count + 1) }

    fileprivate func inPartition(_ number: Int) -> ComponentInstance {
        var instance = ComponentInstance(component, suffix: "\(suffix)-p\(number)")
        instance.host = host
        return instance
    }
}

extension ComponentContext {
    /// The partition that this instance serves; nil for a component or data without partitions.
    public var partition: Partition? { environment.partition }

    /// The name under which to claim sagas. All owners of a partition have the same, so a successor resumes them immediately.
    package var sagaOwner: String {
        partition.map { "\(instance.component)-p\($0.number)" } ?? instance.id + environment.claimSuffix
    }
}
