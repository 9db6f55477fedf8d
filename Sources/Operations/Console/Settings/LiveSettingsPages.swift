import ApusConfig
import ApusCoordination
import ApusJSON
import ApusKV

/// The settings that the console's own process declares, with their defaults and checks.
struct LiveSettingsPages {
    static let path = "/settings/live"

    let visit: Visit
    let declared: OperatorSettings

    static func link(to key: String, of application: String) -> String {
        path.with(["application": application, "key": key])
    }

    /// Lists the settings. Those that differ from their default come first.
    func list() throws -> HTML {
        let all = declared.centers.filter { visit.may([.read], in: $0.scope.namespace) }.flatMap { center in
            center.entries.map { (application: center.namespace, entry: $0) }
        }
        let shown = visit.filter(all) { [$0.application, $0.entry.key] }
        let rows =
            shown.filter { $0.entry.value != $0.entry.defaultValue }
            + shown.filter { $0.entry.value == $0.entry.defaultValue }
        let table = HTML.table(["Setting", "Value", "Default"], rows, whenEmpty: "No setting matches the filter.") {
            application, entry in
            let isChanged = entry.value != entry.defaultValue
            return [
                "<span class='long'>\(HTML.link("\(application)/\(entry.key)", to: Self.link(to: entry.key, of: application)))</span>",
                "\(if: isChanged, .badge("changed", .warning))\(value(entry.value, of: entry))",
                isChanged ? value(entry.defaultValue, of: entry) : "",
            ]
        }
        return .card("Live settings", table)
    }

    /// - Parameter typed: a rejected value, to show it again.
    func page(history: LiveSettingsHistory, typed: String? = nil) async throws -> ConsolePage {
        let (center, entry) = try setting()
        let link = Self.link(to: entry.key, of: center.namespace)
        var reading = await AuditTimeline(sources: [history]).read(for: visit.principal)
        reading.entries.removeAll { $0.link != link }
        let text = typed ?? entry.value.text
        let form: HTML = """
            <form class='row' method='post' action='\(link)'>\(HTML.hidden("revision", entry.revision.description))
            \(HTML.input("Value, of type \(entry.defaultValue.typeName)", name: "value", value: entry.isSecret ? "" : text))
            \(FileRequest.reasonInput)<button class='primary'>Set</button>
            \(if: entry.revision != .zero, "<button name='reset' value='1'>Reset to default</button>")</form>
            """
        let mayChange = visit.may([.edit, .publish], in: center.scope.namespace)
        return ConsolePage(
            title: "\(center.namespace)/\(entry.key)",
            subtitle: "Now \(value(entry.value, of: entry)), by default \(value(entry.defaultValue, of: entry)).",
            content: """
                \(if: visit["done"] == "set", .notice("Changed. Running services apply it immediately.", .good))
                \(if: mayChange, "<section class='card'>\(form)</section>")
                \(HTML.card("History", reading.table(whenEmpty: "It has not been changed yet.")))
                """)
    }

    func change(history: LiveSettingsHistory) async throws -> PageRoutes.Outcome {
        let (center, entry) = try setting()
        try visit.require([.edit, .publish], in: center.scope.namespace)
        do {
            guard visit["revision"] == entry.revision.description else {
                throw Problem.conflict("Somebody else changed this setting in the meantime. Review the history first.")
            }
            try await declared.write(
                visit["reset"].isEmpty ? visit["value"] : nil, to: entry.key, in: center.namespace,
                expecting: entry.revision, note: SignedNote(reason: visit.trimmed("note"), author: visit.author))
        } catch let problem as Problem {
            return .page(try PageFailure(problem).shown(on: await page(history: history, typed: visit["value"])))
        }
        return .redirect(Self.link(to: entry.key, of: center.namespace).with(["done": "set"]))
    }

    private func setting() throws -> (ConfigCenter, ConfigCenter.Entry) {
        guard let center = declared.centers.first(where: { $0.namespace == visit["application"] }),
            let entry = center.entry(for: visit["key"])
        else { throw Problem.notFound("There is no such setting.") }
        try visit.require([.read], in: center.scope.namespace)
        return (center, entry)
    }

    private func value(_ value: SettingValue, of entry: ConfigCenter.Entry) -> HTML {
        value.text.isEmpty ? "<small>empty</small>" : "<code class='long'>\(entry.shown(value.text))</code>"
    }
}
