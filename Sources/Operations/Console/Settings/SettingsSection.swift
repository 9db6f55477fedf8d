/// The config center. Every change is shown as a diff first, and names the version that the diff was made against.
struct SettingsSection: ConsoleSection {
    let tab = ConsoleTab(title: "Settings", path: "/settings")
    let declared: OperatorSettings?
    let history: LiveSettingsHistory

    func addRoutes(to routes: PageRoutes) {
        routes.get("/settings") { try SettingsOverview(visit: $0).page(declared: declared) }
        routes.get("/settings/audit") { try await SettingsOverview(visit: $0).audit() }
        routes.get("/settings/file") { try await FileRequest($0).page() }
        routes.get("/settings/version") { try await FileRequest($0).versionPage() }
        routes.get("/settings/rollback") { try await FileRequest($0).rollbackPage() }
        routes.post("/settings/edit") { visit in
            let file = try FileRequest(visit)
            return .page(file.editorPage(try file.edit()))
        }
        routes.post("/settings/review") { visit in
            let file = try FileRequest(visit)
            return try await file.keepingEdit { .page(try await file.reviewPage()) }
        }
        for change in FileChange.allCases {
            routes.post("/settings/\(change)") { try await FileRequest($0).perform(change) }
        }
        routes.post(LiveSettingsHistory.takeBackPath) { visit in
            try await history.takeBack(visit)
            return .redirect(ChangesSection.path.with(["done": "take-back"]))
        }
        guard let declared else { return }
        routes.get(LiveSettingsPages.path) {
            try await LiveSettingsPages(visit: $0, declared: declared).page(history: history)
        }
        routes.post(LiveSettingsPages.path) {
            try await LiveSettingsPages(visit: $0, declared: declared).change(history: history)
        }
    }
}
