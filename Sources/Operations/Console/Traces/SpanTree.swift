import ApusObservability
import ApusTelemetryStore

struct SpanTree {
    let rows: [Trace.Row]
    private(set) var roots: [Int] = []
    private(set) var parents: [Int?] = []
    private(set) var children: [[Int]]
    /// The number of spans below each row. They directly follow it in `rows`.
    private(set) var descendants: [Int]
    /// The number of failed spans below each row.
    private(set) var failures: [Int]

    init(_ rows: [Trace.Row]) {
        self.rows = rows
        children = Array(repeating: [], count: rows.count)
        descendants = Array(repeating: 0, count: rows.count)
        failures = descendants
        var path: [Int] = []
        for (index, row) in rows.enumerated() {
            path.removeLast(path.count - row.depth)
            parents.append(path.last)
            if let parent = path.last { children[parent].append(index) } else { roots.append(index) }
            path.append(index)
        }
        for index in rows.indices.reversed() {
            guard let parent = parents[index] else { continue }
            descendants[parent] += descendants[index] + 1
            failures[parent] += failures[index] + (rows[index].span.error == nil ? 0 : 1)
        }
    }

    /// Returns the size of the subtrees at `indices`, such as `12 spans, 1 failed`.
    func summary(of indices: ArraySlice<Int>, _ adjective: String = "") -> (text: String, tone: HTML.Tone) {
        let count: Int = indices.reduce(0) { $0 + descendants[$1] + 1 }
        let failed: Int = indices.reduce(0) { $0 + failures[$1] + (rows[$1].span.error == nil ? 0 : 1) }
        let spans: String = "\(count) \(adjective)\(count == 1 ? "span" : "spans")"
        return failed == 0 ? (spans, .plain) : ("\(spans), \(failed) failed", .bad)
    }
}
