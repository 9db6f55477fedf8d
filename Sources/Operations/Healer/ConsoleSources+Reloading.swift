package import ApusAlerting
package import ApusConsole
import ApusHealing
package import ApusHosting
import ApusPrimitives

extension ConsoleSources {
    /// Returns the handlers for the files of `addAlerts`. Each is separate, so that one bad file does not block the others.
    package func reloadHandlers(
        rules: @escaping @Sendable () throws -> RuleSet, routing: (@Sendable () throws -> AlertRouting)?,
        healer: Healer?, settings: HealerSettings?
    ) -> [ReloadHandler] {
        guard let alerts else { return [] }
        var handlers: [ReloadHandler] = [
            ReloadHandler("rules") { try await alerts.replace(rules: healer == nil ? rules() : rules().withHealer()) }
        ]
        if let routing { handlers.append(ReloadHandler("receivers") { try alerts.replace(routing: routing()) }) }
        if let healer, let file = settings?.playbookFile {
            handlers.append(
                ReloadHandler("playbooks") {
                    let playbooks: [Playbook] = try Playbook.all(inFile: file)
                    healer.currentPlaybooks.withLock { $0 = playbooks }
                })
        }
        return handlers
    }
}
