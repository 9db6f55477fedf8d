/// A path with `{*}` for one segment and `{**}` for any number.
package struct PathTemplate: Hashable, Sendable {
    /// The literal before each `{*}`.
    private var heads: [[UInt8]] = []
    /// The literal after the last `{*}`, up to `{**}` or the end.
    private var middle: [UInt8] = []
    /// The literal after `{**}`; nil if the template has none.
    private var tail: [UInt8]?

    init(_ text: String) throws(PatternError) {
        guard text.hasPrefix("/") else { throw PatternError("a path template must begin with /") }
        for segment in text.dropFirst().split(separator: "/", omittingEmptySubsequences: false) {
            let isOperator = segment == "{*}" || segment == "{**}"
            guard isOperator || !segment.contains(where: "*{}".contains) else {
                throw PatternError("in a path template, *, { and } may only stand in a whole segment {*} or {**}")
            }
            guard !isOperator || tail == nil else { throw PatternError("{**} must be the last operator of a path") }
            let literal = [.slash] + (isOperator ? [] : Array(segment.utf8))
            if tail == nil { middle += literal } else { tail? += literal }
            if segment == "{**}" { tail = [] }
            if segment == "{*}" { heads.append(exchange(&middle, with: [])) }
        }
    }

    var literals: [[UInt8]] { heads + [middle] + (tail.map { [$0] } ?? []) }

    func mapping(_ change: ([UInt8]) -> [UInt8]) -> Self {
        var changed = self
        (changed.heads, changed.middle, changed.tail) = (heads.map(change), change(middle), tail.map(change))
        return changed
    }

    func matches(_ path: UnsafeBufferPointer<UInt8>, ignoringCase: Bool) -> Bool {
        func isSame(_ left: UInt8, _ right: UInt8) -> Bool {
            left == right || ignoringCase && left.lowercased == right.lowercased
        }
        var rest = path[...]
        for head in heads {
            guard rest.starts(with: head, by: isSame) else { return false }
            let start = rest.dropFirst(head.count)
            rest = start.drop { $0 != .slash }
            guard rest.count < start.count else { return false }
        }
        guard let tail else { return rest.elementsEqual(middle, by: isSame) }
        guard rest.starts(with: middle, by: isSame) else { return false }
        rest = rest.dropFirst(middle.count)
        // In Istio's reference, `/foo/{**}/` matches `/foo/bar/baz.txt`.
        return tail == [.slash] ? rest.contains(.slash) : rest.suffix(tail.count).elementsEqual(tail, by: isSame)
    }
}
