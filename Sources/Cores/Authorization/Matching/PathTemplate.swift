/// A path with `{*}` for one segment and `{**}` for any number.
package struct PathTemplate: Hashable, Sendable {
    /// What stands before each `{*}`.
    private var heads: [[UInt8]] = []
    /// What follows the last `{*}`, up to a `{**}`.
    private var middle: [UInt8] = []
    /// What follows `{**}`; nil without one.
    private var tail: [UInt8]?

    init(_ text: String) throws(PatternFlaw) {
        guard text.hasPrefix("/") else { throw PatternFlaw("a path template must begin with /") }
        for segment in text.dropFirst().split(separator: "/", omittingEmptySubsequences: false) {
            let isOperator = segment == "{*}" || segment == "{**}"
            guard isOperator || !segment.contains(where: "*{}".contains) else {
                throw PatternFlaw("in a path template, *, { and } may only stand in a whole segment {*} or {**}")
            }
            guard !isOperator || tail == nil else { throw PatternFlaw("{**} must be the last operator of a path") }
            let literal = [.slash] + (isOperator ? [] : Array(segment.utf8))
            if tail == nil { middle += literal } else { tail? += literal }
            if segment == "{**}" { tail = [] }
            if segment == "{*}" { heads.append(exchange(&middle, with: [])) }
        }
    }

    func matches(_ path: UnsafeBufferPointer<UInt8>) -> Bool {
        var rest = path[...]
        for head in heads {
            guard rest.starts(with: head) else { return false }
            let start = rest.dropFirst(head.count)
            rest = start.drop { $0 != .slash }
            guard rest.count < start.count else { return false }
        }
        guard let tail else { return rest.elementsEqual(middle) }
        guard rest.starts(with: middle) else { return false }
        rest = rest.dropFirst(middle.count)
        // Istio's reference has `/foo/{**}/` match `/foo/bar/baz.txt`.
        return tail == [.slash] ? rest.contains(.slash) : rest.suffix(tail.count).elementsEqual(tail)
    }
}
