import ApusTransactions

/// The events of a run in the order of their times: its start and end, its steps, failed attempts and interventions.
struct RunHistory {
    private struct Event {
        /// In milliseconds since 1970.
        let time: Int64
        let badge: HTML
        var subject: String = ""
        var detail: HTML = ""
    }

    private var events: [Event]

    init(_ run: RunDetail) {
        events = [Event(time: run.summary.startedAt, badge: .badge("started"))]
        // An intervention precedes what it causes in the same millisecond.
        events += run.interventions.map { done in
            Event(
                time: done.at, badge: .badge(done.action.kind.pastTense, .accent), subject: done.action.step ?? "",
                detail: "by <b>\(done.by)</b>: \(done.reason)")
        }
        for step in run.steps {
            events += step.failedAttempts.map { Self.event(of: $0, in: step) }
            if let end = step.endedAt { events.append(Event(time: end, badge: step.status.badge, subject: step.name)) }
        }
        if let end = run.summary.endedAt {
            events.append(
                Event(
                    time: end, badge: run.summary.status.badge, subject: "the \(run.summary.reference.type.rawValue)",
                    detail: "\(run.summary.error ?? "")"))
        }
        events.sort { $0.time < $1.time }
    }

    var table: HTML {
        let shown: [Event] = events.suffix(HTML.maximumRows)
        let table: HTML = .table(["When", "Event", "Detail"], shown, whenEmpty: "") { event in
            [
                .instant(event.time), "\(event.badge)\(event.subject)",
                event.detail.text.isEmpty ? "" : "<span class='long'>\(event.detail)</span>",
            ]
        }
        let omitted: Int = events.count - shown.count
        return "\(if: omitted > 0, .remark("The first \(omitted) events are left out.", .plain))\(table)"
    }

    private static func event(of failed: FailedAttempts, in step: RunDetail.Step) -> Event {
        let isSingle: Bool = failed.first == failed.last
        let attempts: String = isSingle ? "attempt \(failed.first)" : "attempts \(failed.first)–\(failed.last)"
        let last: HTML = " <small>(last at \(HTML.instant(failed.lastAt)))</small>"
        return Event(
            time: failed.firstAt, badge: .badge("\(attempts) failed", .bad),
            subject: failed.isCompensation ? "compensation of \(step.name)" : step.name,
            detail: "\(failed.error)\(if: !isSingle, last)")
    }
}
