import ApusConfig
import ApusCoordination

extension FileRequest {
    private static let editorRows = 8...30

    /// Shows the file with its canary release, draft and history.
    func page() async throws -> ConsolePage {
        let done = FileChange(rawValue: visit["done"]).map { HTML.notice($0.confirmation, .good) }
        let records = try await access.history(of: path)
        let content = try publishedText().map { editor(Edit(text: $0, version: version)) } ?? Self.secretCard
        let (gray, draft) = try await (canaryCard(), draftCard())
        var page = page(path.name, content: "\(done)\(gray)\(draft)\(content)\(historyCard(records))")
        page.tools = "<a class='button' href='\(path.link("audit"))'>Audit log</a>"
        return page
    }

    /// Returns the editor. It does not read the store, so it also works during an outage.
    func editorPage(_ edit: Edit) -> ConsolePage {
        page("Edit \(path.name)", content: editor(edit))
    }

    private static let secretCard = HTML.card(
        "Content", "<p class='empty'>This file is secret. Read and change it with <code>apus ctl config</code>.</p>")

    private func editor(_ edit: Edit) -> HTML {
        let lines = edit.text.count(where: \.isNewline) + 2
        let rows = min(max(lines, Self.editorRows.lowerBound), Self.editorRows.upperBound)
        // Browsers drop the first line break in a textarea, which must not be the file's own.
        let area: HTML = """
            <textarea name='text' rows='\(rows)' spellcheck='false' aria-label='Content'\(if: !may(.edit), " readonly")>
            \(edit.text)</textarea>
            \(if: may(.edit), "<div class='row'><button class='primary'>Review changes</button></div>")
            """
        return .card(summary == nil ? "New file" : "Content", form(to: "review", version: edit.version, area))
    }

    private func canaryCard() async throws -> HTML? {
        guard let rule = summary?.gray else { return nil }
        var diff: HTML?
        if !isSecret, let gray = try access.grayFile(path), !gray.isSecret {
            diff = .diff(try await access.diff(path, to: gray.text))
        }
        let actions = form(
            to: "promote",
            """
            <div class='row'><button class='primary'>Promote to all</button>\(button("Abort", to: "abort"))</div>
            """)
        return .card("Canary release for \(rule)", "\(diff)\(if: may(.publish), actions)")
    }

    private func draftCard() async throws -> HTML? {
        guard let draft = try await visibleDraft() else { return nil }
        let isCurrent = draft.baseVersion == version
        let publish = summary?.gray == nil ? "Publish draft" : "Publish draft and end the canary release"
        let actions: HTML = """
            <div class='row'>\(HTML.hidden("text", draft.text))
            \(if: may(.publish) && isCurrent, "\(Self.reasonInput)<button class='primary'>\(publish)</button>")
            \(if: may(.edit), "\(button("Edit draft", to: "edit"))\(button("Discard", to: "discard"))")</div>
            """
        return .card(
            "Draft by \(draft.author)" + (isCurrent ? "" : ", outdated: based on version \(draft.baseVersion)"),
            "\(HTML.diff(try await access.diffDraft(of: path)))\(form(to: "approve", version: draft.baseVersion, actions))"
        )
    }

    /// Returns the draft, or nil if there is none. A secret draft is never returned, even if the user may read it.
    func visibleDraft() async throws -> ConfigDraft? {
        do {
            return try await access.draft(of: path).flatMap { isSecret || $0.isSecret ? nil : $0 }
        } catch is ConfigError {
            return nil
        }
    }

    private func historyCard(_ records: [ConfigRecord]) -> HTML {
        let table = HTML.table(ConfigRecord.columns + [""], records, whenEmpty: "Nothing has been published yet.") {
            guard let number = $0.version else { return $0.cells + [""] }
            let canReturn = may(.publish) && number != version && $0.action != .delete
            let links: HTML = """
                <a href='\(path.link("version"))&amp;to=\(number)'>Changes</a>
                \(if: canReturn, "<a href='\(path.link("rollback"))&amp;to=\(number)'>Roll back to \(number)</a>")
                """
            return $0.cells + [links]
        }
        return .card("History", table)
    }
}
