import ApusObservability

extension SpanRecord {
    var link: String { Self.url(traceID, spanID) }

    /// Returns the attributes, events, links and resource.
    ///
    /// - Parameter traceStart: in nanoseconds since 1970.
    func details(traceStart: Int64) -> HTML {
        let own: HTML = .fields(
            [
                "name": name, "span ID": spanID.description, "kind": "\(kind)", "instance": origin.instance,
                "start offset": Figures.duration(nanoseconds: startUnixNanoseconds &- traceStart), "error": error ?? "",
                "scope": scope.map { "\($0.name) \($0.version)" } ?? "",
            ], attributes + (scope?.attributes ?? []))
        let events: [HTML] = events.map {
            let offset: String = Figures.duration(nanoseconds: $0.unixNanoseconds &- startUnixNanoseconds)
            return "<p><b>Event</b> \($0.name) <small>after \(offset)</small></p>\(HTML.fields([:], $0.attributes))"
        }
        let links: [HTML] = links.map {
            let link: HTML = .link("span \($0.spanID) of trace \($0.traceID)", to: Self.url($0.traceID, $0.spanID))
            return "<p><b>Link</b> to \(link)</p>\(HTML.fields([:], $0.attributes))"
        }
        return "\(own)\(events)\(links)\(HTML.resource(resource))"
    }

    private static func url(_ trace: TraceContext.TraceID, _ span: TraceContext.SpanID) -> String {
        TracesSection.link(to: trace).with(["span": span.description])
    }
}
