import ApusConfig
import ApusCoordination

/// The pages about more than one file.
struct SettingsOverview {
    let visit: Visit

    /// - Parameter declared: the settings that this process declares.
    func page(declared: OperatorSettings?) throws -> ConsolePage {
        let all = try visit.access.list()
        let files = HTML.table(
            ["File", "Application", "Environment", "Namespace", "Version", "Changed"],
            visit.filter(all) { [$0.path.description] },
            whenEmpty: all.isEmpty ? "There is no file that you may read." : "No file matches the filter.", cells: cells
        )
        return ConsolePage(
            title: "Settings", subtitle: "Running services apply published changes without a restart.",
            tools: .filter(visit),
            content: """
                \(try declared.map { try LiveSettingsPages(visit: visit, declared: $0).list() })
                \(HTML.card("Files", files))\(try overrides(besides: declared))\(Self.newFile)
                """)
    }

    func audit() async throws -> ConsolePage {
        let namespace = visit["namespace"]
        let records = try await visit.access.audit(of: namespace, limit: HTML.maximumRows)
        let table = HTML.table(["Subject"] + ConfigRecord.columns, records, whenEmpty: "The audit log is empty.") {
            ["<code>\($0.subject)</code>"] + $0.cells
        }
        return ConsolePage(
            title: "Audit log", subtitle: "The latest changes in the namespace <b>\(namespace)</b>.",
            content: "<section class='card'>\(table)</section>")
    }

    private func cells(_ file: ConfigSummary) -> [HTML] {
        let scope = file.path.scope
        let marks: HTML =
            "\(if: file.isSecret, .badge("secret"))\(if: file.gray != nil, .badge("canary release", .warning))"
        return [
            "<a href='\(file.path.link("file"))'>\(file.path.name)</a> \(marks)", "<b>\(scope.application)</b>",
            "\(scope.environment)", "\(scope.namespace)", "\(file.version)", .time(unixMilliseconds: file.serial),
        ]
    }

    private func overrides(besides declared: OperatorSettings?) throws -> HTML? {
        let scopes = try visit.access.scopes().filter { declared?.center(of: $0) == nil }
        let all = try scopes.flatMap { scope in
            try visit.access.overrides(in: scope).map { (application: scope.application, item: $0) }
        }
        guard !all.isEmpty else { return nil }
        let table = HTML.table(
            ["Application", "Key", "Value"], visit.filter(all) { [$0.application, $0.item.key] },
            whenEmpty: "No value matches the filter."
        ) { application, item in
            ["<b>\(application)</b>", "<code>\(item.key)</code>", "\(item.value.masked(ifSecretKey: item.key))"]
        }
        return .card("Values set by services, which override the files", table)
    }

    private static let newFile = HTML.card(
        "New file",
        """
        <form class='row' action='/settings/file'>
        \(HTML.input("File", name: "name", value: "application.yml", "required"))
        \(HTML.input("Application", name: "application", "required"))
        \(HTML.input("Environment", name: "environment", value: ConfigScope.standard, "required"))
        \(HTML.input("Namespace", name: "namespace", value: ConfigScope.standard, "required"))
        <button>Create</button></form>
        """)
}
