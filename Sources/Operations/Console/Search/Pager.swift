import ApusJSON

struct Pager: Sendable {
    let size: Int
    /// The requested page, from 1.
    let number: Int
    /// The time of the newest result on the first page, in nanoseconds since 1970. Later pages leave out newer
    /// records, which would shift the results.
    private let anchor: Int64?

    init(_ visit: Visit, size: Int) throws {
        self.size = size
        number = try visit.optional("page").map { _ in max(1, try visit.number("page")) } ?? 1
        anchor = try visit.optional("at").map {
            guard let time = Int64($0) else { throw Problem.badRequest("at must be a time in nanoseconds since 1970.") }
            return time
        }
    }

    /// The number of results that fill this page and show whether there is another.
    var needed: Int { number * size + 1 }

    func anchored(_ time: ClosedRange<Int64>) -> ClosedRange<Int64> {
        time.lowerBound...max(time.lowerBound, min(time.upperBound, anchor ?? .max))
    }

    /// Returns the indices of this page among `count` results, or those of the last page if there are fewer pages.
    func range(of count: Int) -> Range<Int> {
        let start: Int = min(number - 1, max(0, count - 1) / size) * size
        return start..<min(start + size, count)
    }

    /// Returns the position and the links to the adjacent pages, or nothing if there is only one page.
    ///
    /// - Parameters:
    ///   - isTotal: false if there may be more than `count` results.
    ///   - target: the URL of the first page.
    ///   - newest: the time of the newest result, if results arrive over time.
    func html(count: Int, _ noun: String, isTotal: Bool = true, at target: String, newest: Int64? = nil) -> HTML {
        guard count > size else { return "" }
        let shown: Range<Int> = range(of: count)
        let page: Int = shown.lowerBound / size + 1
        func link(_ text: String, _ page: Int) -> HTML {
            let time: String = (anchor ?? newest).map { String($0) } ?? ""
            return .button(text, to: page == 1 ? target : target.with(["page": String(page), "at": time]))
        }
        return """
            <div class='pager'><span>\(noun) \(shown.lowerBound + 1)–\(shown.upperBound)\(if: isTotal, " of \(count)")</span>
            \(if: page > 2, link("First", 1))\(if: page > 1, link("Previous", page - 1))
            \(if: shown.upperBound < count, link("Next", page + 1))</div>
            """
    }
}
