import ApusConsole
import ApusSecurity

extension RecentOrder {
    /// - Parameter now: in milliseconds since 1970.
    func tile(now: Int64) -> HTML {
        let tone: HTML.Tone = status == "confirmed" ? .good : status == "cancelled" ? .bad : .accent
        let remarks = (notes ?? []).flatMap { note in
            // The page needs no login, so it omits the operator and the reason.
            [
                note.overdueSince.map { "\(note.step) is overdue since \($0), and needs an operator" },
                note.byHand.map { "\(note.step) was \($0.kind) by hand at \($0.at)" },
            ]
        }
        return .tile(
            Money(total).text(in: currency), caption: Self.age(milliseconds: now - createdAt),
            """
            <p>\(HTML.badge(status, tone))<small>\(id)</small></p>
            <p>\(lines.map { "\($0.quantity) × \($0.name)" }.joined(separator: ", "))</p>
            \(StoreParts.steps(steps.map(\.shown)))\(([reason] + remarks).compactMap(\.self).map { HTML.remark($0, .bad) })
            """)
    }

    private static func age(milliseconds: Int64) -> String {
        let seconds = max(0, milliseconds / 1000)
        return switch seconds {
        case ..<60: "\(seconds) s ago"
        case ..<3600: "\(seconds / 60) min ago"
        case ..<86_400: "\(seconds / 3600) h ago"
        default: "\(seconds / 86_400) d ago"
        }
    }
}

extension OrderStep {
    /// The step as an item of `StoreParts.steps`.
    var shown: (name: String, state: String, tone: StoreParts.Tone) {
        let count = phase.hasPrefix("compensat") ? undoAttempts : attempts
        let tries = count > 1 ? ", \(count) attempts" : ""
        return switch phase {
        case "pending": (name, "waiting", .plain)
        case "running": (name, phase + tries, .accent)
        case "succeeded": (name, "done" + took + tries, .good)
        case "failed": (name, phase + tries, .bad)
        case "compensating", "compensated": (name, phase + tries, .warning)
        case "skipped": (name, "not reached", .plain)
        default: (name, phase, .plain)
        }
    }

    /// The duration of the step, including the backoff between attempts.
    private var took: String {
        guard let startedAt, let endedAt, let milliseconds = WallClock.milliseconds(from: startedAt, to: endedAt)
        else { return "" }
        return milliseconds < 1000
            ? " in \(milliseconds) ms" : " in \(milliseconds / 100 / 10).\(milliseconds / 100 % 10) s"
    }
}
