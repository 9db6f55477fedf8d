import Metrics

/// The counters of queries and responses. All series exist from the start, so that a query costs two atomic additions.
struct QueryMetrics: Sendable {
    /// Any other type counts as `other`, so that clients cannot create series.
    private static let namedTypes: [(name: String, number: Int)] = [
        ("A", 1), ("NS", 2), ("CNAME", 5), ("SOA", 6), ("PTR", 12), ("MX", 15), ("TXT", 16), ("AAAA", 28), ("SRV", 33),
        ("DS", 43), ("HTTPS", 65), ("IXFR", 251), ("AXFR", 252), ("ANY", 255), ("CAA", 257),
    ]
    /// Indexed by response code, except for the last.
    private static let codes: [String] = [
        "NOERROR", "FORMERR", "SERVFAIL", "NXDOMAIN", "NOTIMP", "REFUSED", "YXDOMAIN", "BADVERS",
    ]
    private static let typeCount: Int = 258

    /// Indexed by record type, with `other` at index 0.
    private let udp: [Counter] = Self.requests(over: "udp")
    private let tcp: [Counter] = Self.requests(over: "tcp")
    private let responses: [Counter] = Self.codes.map {
        Counter(label: "apus_dns_responses_total", dimensions: [("rcode", $0)])
    }
    let dropped: Counter = Counter(label: "apus_dns_rate_limited_total", dimensions: [("action", "dropped")])
    let truncated: Counter = Counter(label: "apus_dns_rate_limited_total", dimensions: [("action", "truncated")])

    func count(_ query: DNSQuery, isDatagram: Bool) {
        let index: Int = Int(query.type.rawValue) < Self.typeCount ? Int(query.type.rawValue) : 0
        if isDatagram { udp[index].increment() } else { tcp[index].increment() }
    }

    func count(_ response: DNSResponse) {
        responses[min(Int(response.code.rawValue), responses.count - 1)].increment()
    }

    private static func requests(over transport: String) -> [Counter] {
        func counter(_ type: String) -> Counter {
            Counter(label: "apus_dns_requests_total", dimensions: [("proto", transport), ("type", type)])
        }
        var counters: [Counter] = Array(repeating: counter("other"), count: typeCount)
        for (name, number) in namedTypes { counters[number] = counter(name) }
        return counters
    }
}
