import ApusConfig

extension FileRequest {
    func reviewPage() async throws -> ConsolePage {
        let edit = try edit()
        guard edit.version == version else {
            throw ConfigError(
                .conflict,
                "Somebody changed this file while you were editing. Review again to see what you would overwrite.")
        }
        let diff = HTML.diff(try await access.diff(path, to: edit.text))
        let save = try await visibleDraft().map { "Replace the draft by \($0.author)" } ?? "Save as draft"
        let actions: HTML = """
            \(HTML.hidden("text", edit.text))\(diff)\(if: may(.publish), Self.canaryInputs)
            <div class='row'>\(Self.reasonInput)\(if: may(.publish), "<button class='primary'>Publish</button>")
            \(button(save, to: "draft"))\(button("Keep editing", to: "edit"))</div>
            """
        return page(
            "Review changes", content: "\(canaryWarning)\(HTML.card("What will change", form(to: "publish", actions)))")
    }

    func versionPage() async throws -> ConsolePage {
        let number = try visit.number("to")
        let diff = HTML.diff(try await access.diff(path, from: max(0, number - 1), to: number))
        return page("Version \(number)", content: .card("Changes from the previous version", diff))
    }

    func rollbackPage() async throws -> ConsolePage {
        let target = try visit.number("to")
        // During a canary release, most readers have an earlier version than the latest.
        let general = try await access.history(of: path).first { $0.action != .gray }?.version ?? 0
        let diff = HTML.diff(try await access.diff(path, from: general, to: target))
        let actions: HTML = """
            \(HTML.hidden("to", String(target)))\(diff)
            <div class='row'>\(Self.reasonInput)<button class='primary'>Roll back</button>
            <a class='button' href='\(path.link("file"))'>Cancel</a></div>
            """
        return page(
            "Roll back to version \(target)",
            content: "\(canaryWarning)\(HTML.card("What will change", form(to: "rollback", actions)))")
    }

    private var canaryWarning: HTML? {
        summary?.gray.map { .notice("This replaces the canary release for \($0).", .warning) }
    }

    private static let canaryInputs: HTML = """
        <details><summary>Only for some instances (canary or gray release)</summary><div class='row'>
        \(HTML.input("Tags, comma-separated", name: "tags"))
        \(HTML.input("Instances or addresses, comma-separated", name: "instances"))
        \(HTML.input("Percentage of instances", name: "percent", "type='number' min='1' max='100'"))</div></details>
        """
}
