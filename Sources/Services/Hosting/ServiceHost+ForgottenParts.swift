import ApusObservability
import ApusRuntime

extension ServiceHost {
    /// Makes the host unready while a component with a `PartMonitor`, such as a saga coordinator, was created in this
    /// process but has not been run or has not migrated its database.
    ///
    /// Call it only for the sole host of a process, because otherwise the components might belong to another host.
    func watchForgottenParts() {
        watch { PartMonitor.all }
    }

    /// Makes the host unready while one of its own `services` has not migrated its database.
    func watchOwnParts() {
        let monitors = services.compactMap { ($0 as? any MonitoredPart)?.monitor }
        if !monitors.isEmpty { watch { monitors } }
    }

    private func watch(_ monitors: @escaping @Sendable () -> [PartMonitor]) {
        // Hosts may share a health registry, so the check's name includes the host's name.
        health.registerDiagnostic("\(name) setup") {
            var mistakes: Set<String> = []
            for monitor in monitors() {
                if let mistake = await monitor.mistake() { mistakes.insert(mistake) }
            }
            return mistakes.isEmpty ? .up : .down(mistakes.sorted().joined(separator: "; "))
        }
    }
}
