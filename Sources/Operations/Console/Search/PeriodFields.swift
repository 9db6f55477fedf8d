import ApusObservability

/// The unparsed fields of a `Period`, so that a form can show them again even if they are invalid.
struct PeriodFields: Sendable {
    var last: String
    var since: String = ""
    var until: String = ""

    var html: HTML {
        let lengths: [(value: String, text: String)] = Period.lengths.map { ($0.name, "last \($0.name)") }
        // Without a script, choosing a length cannot clear the dates, so it is sent as `reset`, which overrides them.
        let select: HTML =
            since.isEmpty && until.isEmpty
            ? .select("Time range", name: "last", lengths, chosen: last)
            : "\(HTML.select("Time range", name: "reset", [("", "custom")] + lengths, chosen: ""))\(HTML.hidden("last", last))"
        return """
            \(select)\(HTML.input("From (UTC)", name: "since", value: Self.shown(since), "class='date' placeholder='YYYY-MM-DD hh:mm'"))
            \(HTML.input("To (UTC)", name: "until", value: Self.shown(until), "class='date' placeholder='now'"))
            """
    }

    /// The fields for a form that does not change them.
    var hidden: [HTML] { [.hidden("last", last), .hidden("since", since), .hidden("until", until)] }

    func added(to target: String) -> String { target.with(["last": last, "since": since, "until": until]) }

    /// Links carry times as milliseconds since 1970.
    private static func shown(_ text: String) -> String {
        guard let time = Int64(text), (0...SearchTime.maxMilliseconds).contains(time) else { return text }
        return Timestamp.text(unixMilliseconds: time).replacing("T", with: " ").replacing(/(\.000)?Z/, with: "")
    }
}

extension PeriodFields {
    init(_ visit: Visit, standard: String = "15m") {
        self.init(last: visit.optional("reset") ?? visit.optional("last") ?? standard)
        guard visit["reset"].isEmpty else { return }
        since = visit.trimmed("since")
        until = visit.trimmed("until")
    }
}
