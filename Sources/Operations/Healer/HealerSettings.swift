package import ApusAlerting
package import ApusConsole
package import ApusDeployment
package import ApusHealing
package import Logging

/// The settings of the healer that runs beside a console.
package struct HealerSettings: Sendable {
    let level: HealingLevel
    let playbookFile: String?
    let deployment: (any Deployment)?

    /// - Parameters:
    ///   - playbookFile: a YAML file that replaces the standard playbooks.
    ///   - deployment: without one, nothing is restarted, scaled or deployed.
    package init(_ level: HealingLevel, playbookFile: String? = nil, deployment: (any Deployment)? = nil) {
        self.level = level
        self.playbookFile = playbookFile
        self.deployment = deployment
    }
}

extension ConsoleSources {
    /// Adds alerting and the optional healer, with their files in the console's directory. The caller runs the healer.
    package mutating func addAlerts(
        rules: RuleSet, routing: AlertRouting, healer healing: HealerSettings?, directory: String,
        settings: AlertSettings, logger: Logger
    ) throws -> Healer? {
        let healer: Healer? = try healing.map { healing in
            try Healer(
                healing.level,
                playbooks: healing.playbookFile.map { try Playbook.all(inFile: $0) } ?? Playbook.standard,
                joining: &self, deployment: healing.deployment, folder: "\(directory)/healer", logger: logger)
        }
        try addAlerts(
            rules: healer == nil ? rules : rules.withHealer(), routing: routing, folder: "\(directory)/alerts",
            settings: settings, logger: logger)
        return healer
    }
}
