import ApusConfig
import ApusCoordination
import Foundation

/// The actions of a file's forms. A case's name is the last segment of the form's target path.
enum FileChange: String, CaseIterable {
    case publish, draft, approve, discard, rollback, promote, abort

    var confirmation: String {
        switch self {
        case .publish, .approve: "Published."
        case .draft: "The draft is saved. No service sees it until it is published."
        case .discard: "The draft is discarded."
        case .rollback: "Rolled back."
        case .promote: "The canary release now applies to all instances."
        case .abort: "The canary release was aborted."
        }
    }
}

extension FileRequest {
    func perform(_ change: FileChange) async throws -> PageRoutes.Outcome {
        func outcome() async throws -> PageRoutes.Outcome {
            try await apply(change)
            return .redirect("\(path.link("file"))&done=\(change)")
        }
        return try await change == .publish || change == .draft ? keepingEdit(outcome) : outcome()
    }

    private func apply(_ change: FileChange) async throws {
        let write = ConfigWrite(note: visit.trimmed("note"), expecting: try visit.number("version"))
        if change == .approve || change == .discard { try await requireDraftAsShown() }
        switch change {
        case .publish: try await access.publish(edit().text, to: path, gray: canaryRule(), write)
        case .draft: try await access.saveDraft(edit().text, of: path, write)
        case .approve: try await access.publishDraft(of: path, write)
        case .discard: try await access.discardDraft(of: path)
        case .rollback: try await access.rollback(path, to: visit.number("to"), write)
        case .promote: try await access.promoteGray(path, write)
        case .abort: try await access.abortGray(path, write)
        }
    }

    private func requireDraftAsShown() async throws {
        let stored = try await visibleDraft()?.text
        guard stored?.split(whereSeparator: \.isNewline) == visit["text"].split(whereSeparator: \.isNewline) else {
            throw ConfigError(.conflict, "The draft has changed since it was shown. Review it again.")
        }
    }

    /// Nil only if all three fields are empty: a mistake in one must not publish to everybody.
    private func canaryRule() throws -> GrayRule? {
        func names(_ field: String) -> Set<String> {
            Set(visit[field].split(separator: ",").map { $0.trimmingCharacters(in: .whitespaces) }).subtracting([""])
        }
        if ["tags", "instances", "percent"].allSatisfy({ visit[$0].isEmpty }) { return nil }
        let percent = try visit["percent"].isEmpty ? 0 : visit.number("percent")
        return GrayRule(tags: names("tags"), instances: names("instances"), percent: percent)
    }
}
