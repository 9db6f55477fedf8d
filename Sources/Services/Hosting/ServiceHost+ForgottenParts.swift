import ApusObservability
import ApusRuntime

extension ServiceHost {
    /// Makes the host unready while any monitored part in the process was never started or lacks its migrations.
    ///
    /// Call it only for the sole host of a process, because otherwise the parts might belong to another host.
    func watchForgottenParts() {
        watch { PartMonitor.all }
    }

    /// Makes the host unready while one of its own services lacks its migrations.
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
