import ApusJSON
import Foundation

struct ChangesSection: ConsoleSection {
    static let path = "/changes"

    let tab = ConsoleTab(title: "Changes", path: path)
    let timeline: AuditTimeline

    static func link(before moment: Date) -> String { path.with(["before": String(moment.unixMilliseconds)]) }

    func addRoutes(to routes: PageRoutes) {
        routes.get(tab.path) { visit in
            let moment = try visit.moment("before")
            var reading = await timeline.read(for: visit.principal)
            if let moment {
                return ConsolePage(
                    title: tab.title, subtitle: "Changes before \(HTML.time(moment)).",
                    tools: .button("All changes", to: tab.path), content: reading.card(before: moment))
            }
            let whenEmpty = reading.entries.isEmpty ? "Nothing has been changed yet." : "No change matches the filter."
            reading.entries = visit.filter(reading.entries) { [$0.subject, $0.action, $0.author, $0.note] }
            return ConsolePage(
                title: tab.title, subtitle: "The audit log of settings, files, grants and silences, newest first.",
                tools: .filter(visit),
                content: """
                    \(if: visit["done"] == "take-back", .notice("The change was reverted.", .good))
                    <section class='card'>\(reading.table(whenEmpty: whenEmpty))</section>
                    """)
        }
    }
}

extension Visit {
    /// A field with milliseconds since 1970; nil if it is empty.
    func moment(_ name: String) throws -> Date? {
        guard !self[name].isEmpty else { return nil }
        // Up to the year 2223, so that its nanoseconds fit 64 bits.
        guard let milliseconds = Int64(self[name]), (0..<8_000_000_000_000).contains(milliseconds) else {
            throw Problem.badRequest("\(name) must be a time in milliseconds since 1970.")
        }
        return Date(unixMilliseconds: milliseconds)
    }
}
