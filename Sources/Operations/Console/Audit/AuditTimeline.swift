import ApusConfig
import ApusResilience
import Foundation

struct AuditTimeline: Sendable {
    /// The window of `Reading.just(before:)`.
    static let shortlyBefore: TimeInterval = 30 * 60
    /// Allows for clock skew between the process that made a change and the one that observed its effect.
    private static let clockSlack: TimeInterval = 1
    private static let timeout = Duration.seconds(3)

    /// The merged entries, newest first.
    struct Reading {
        var entries: [AuditEntry] = []
        /// The names of the sources that failed or timed out.
        var missing: [String] = []

        func just(before moment: Date) -> Reading {
            let span = (moment - shortlyBefore)...(moment + clockSlack)
            return Reading(entries: entries.filter { span.contains($0.time) }, missing: missing)
        }
    }

    let sources: [any AuditSource]

    /// Omits the entries that the principal may not see, and the undo buttons that they may not use.
    func read(for principal: Principal) async -> Reading {
        var reading = await entries(within: Self.timeout)
        reading.entries = reading.entries.compactMap { $0.seen(by: principal) }
        return reading
    }

    /// Returns the unfiltered entries of the sources that respond in time.
    func entries(within timeout: Duration) async -> Reading {
        let deadline = Deadline(after: timeout, from: TimeSource.continuous.now())
        var reading = Reading()
        await withTaskGroup(of: (String, [AuditEntry]?).self) { group in
            for source in sources {
                group.addTask {
                    let entries = try? await deadline.run { try await source.entries() }
                    return (source.name, entries)
                }
            }
            for await (name, entries) in group {
                if let entries { reading.entries += entries } else { reading.missing.append(name) }
            }
        }
        reading.missing.sort()
        reading.entries.sort { ($1.time, $0.subject) < ($0.time, $1.subject) }
        return reading
    }
}

extension AuditEntry {
    func seen(by principal: Principal) -> AuditEntry? {
        var entry = self
        if let namespace {
            guard let access = principal.access, access.may(.read, in: namespace) else { return nil }
            if !access.may(.publish, in: namespace) { entry.undo = nil }
        }
        if !principal.mayChange { entry.undo = nil }
        return entry
    }
}

extension AuditTimeline.Reading {
    /// - Parameter moment: each row says how long before it the change was made.
    func table(before moment: Date? = nil, whenEmpty: String) -> HTML {
        let warning = HTML.remark(
            "No response from: \(missing.joined(separator: ", ")). Changes may be missing.", .warning)
        let table = HTML.table(["Time", "Subject", "Change", "Author", "Reason", ""], entries, whenEmpty: whenEmpty) {
            entry in
            let lead = moment.map { Figures.age(seconds: max(0, $0.timeIntervalSince(entry.time))) }
            let subject: HTML = entry.link.map { .link(entry.subject, to: $0) } ?? "\(entry.subject)"
            let (old, new): (HTML?, HTML?) = (
                entry.old.map { "<del>\($0)</del>" }, entry.new.map { "<ins>\($0)</ins>" }
            )
            return [
                "\(lead.map { "<b class='lead'>\($0) before</b> " as HTML })\(HTML.time(entry.time))",
                "\(HTML.badge(entry.action))<span class='long'>\(subject)</span>", "\(old)\(new)", "\(entry.author)",
                "\(entry.note)", entry.undo.map { $0.form(about: entry.subject) } ?? "",
            ]
        }
        return "\(if: !missing.isEmpty, warning)\(table)"
    }

    func card(before moment: Date) -> HTML {
        let span = Figures.age(seconds: AuditTimeline.shortlyBefore)
        return .card(
            "Preceding changes",
            just(before: moment).table(before: moment, whenEmpty: "Nothing was changed in the \(span) before."))
    }
}

extension AuditEntry.Undo {
    func form(about subject: String) -> HTML {
        "<form method='post' action='\(target)'><button aria-label='\(label): \(subject)'>\(label)</button></form>"
    }
}
