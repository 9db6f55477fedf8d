import ApusConfig
import ApusCoordination
import ApusJSON

/// A request about one file of the config center, which need not exist.
struct FileRequest {
    /// The text in the editor, and the version that it is based on.
    struct Edit {
        let text: String
        var version: Int
    }

    let visit: Visit
    let access: ConfigAccess
    let path: ConfigPath
    let summary: ConfigSummary?

    init(_ visit: Visit) throws {
        let names = try ["namespace", "application", "environment", "name"].map { field in
            guard !visit[field].isEmpty else { throw Problem.badRequest("The \(field) of the file is missing.") }
            return visit[field]
        }
        let path = ConfigPath(ConfigScope(namespace: names[0], application: names[1], environment: names[2]), names[3])
        self.visit = visit
        self.path = path
        access = try visit.access
        summary = try access.list(namespace: path.scope.namespace).first { $0.path == path }
    }

    var version: Int { summary?.version ?? 0 }
    var isSecret: Bool { summary?.isSecret ?? false }

    func may(_ permission: ConfigPermission) -> Bool {
        visit.may([permission], in: path.scope.namespace)
    }

    /// Returns nil for a secret. This is the only place where the console reads a published file's text.
    func publishedText() throws -> String? {
        guard !isSecret else { return nil }
        let file = try access.file(path)
        return file?.isSecret == true ? nil : file?.text ?? ""
    }

    func edit() throws -> Edit {
        guard let published = try publishedText() else {
            throw Problem.forbidden("A secret file is changed with apus ctl config, not in the console.")
        }
        // Browsers send every line break as CRLF.
        let text = published.contains("\r\n") ? visit["text"] : visit["text"].replacing("\r\n", with: "\n")
        return Edit(text: text, version: try visit.number("version"))
    }

    /// Returns to the editor if `body` fails, so that nothing typed is lost.
    func keepingEdit(_ body: () async throws -> PageRoutes.Outcome) async throws -> PageRoutes.Outcome {
        var edit = try edit()
        do {
            return try await body()
        } catch {
            // The user now sees the conflict, and the next review shows what they would overwrite.
            if (error as? ConfigError)?.code == .conflict { edit.version = version }
            return .page(try PageFailure(error).shown(on: editorPage(edit)))
        }
    }

    func page(_ title: String, content: HTML) -> ConsolePage {
        let scope = path.scope
        return ConsolePage(
            title: title,
            subtitle: """
                \(scope.namespace) / \(scope.application) / \(scope.environment) /
                <a href='\(path.link("file"))'>\(path.name)</a>
                """, content: content)
    }

    /// - Parameter version: the change is rejected unless the file still has this version; nil for the current one.
    func form(to target: String, version: Int? = nil, _ content: HTML) -> HTML {
        """
        <form method='post' action='\(path.link(target))'>
        \(HTML.hidden("version", String(version ?? self.version)))\(content)</form>
        """
    }

    func button(_ label: String, to target: String) -> HTML {
        "<button formaction='\(path.link(target))'>\(label)</button>"
    }

    static let reasonInput = HTML.input("Reason, for the history", name: "note")
}
