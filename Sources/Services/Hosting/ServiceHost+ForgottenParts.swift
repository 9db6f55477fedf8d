import ApusObservability
import ApusRuntime

extension ServiceHost {
    /// Adds a readiness check for a setup mistake. A program can create a component, such as a saga coordinator, and
    /// then forget to run it or to migrate its database. The host is not ready while that is the case.
    ///
    /// This checks every component in the process, so call it only if the process has no other host.
    func watchForgottenParts() {
        watch { PartMonitor.all }
    }

    /// Makes the host unready while any of its own `services` reports a setup mistake, such as a missing migration.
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
