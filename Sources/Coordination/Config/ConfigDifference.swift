import ApusCoordination
import ApusDocuments
import Foundation

/// A value that was added (`old` is nil), removed (`new` is nil) or changed. Secrets are masked.
public struct ConfigDifference: Hashable, Encodable, Sendable {
    /// The key, or a line such as `line 3` if no value differs, as in plain text or when only comments changed.
    public var key: String
    public var old: String?
    public var new: String?

    static let mask = "******"
    /// Aligning lines takes quadratic time; beyond this many, the changed part is shown as replaced.
    private static let maximumAlignedLines = 2_000

    static func between(_ old: ConfigDocument.Body?, _ new: ConfigDocument.Body?, masked: Bool) -> [Self] {
        func values(_ body: ConfigDocument.Body?) -> [String: String] {
            Dictionary(body?.items.map { ($0.key, $0.value) } ?? []) { $1 }
        }
        let (before, after) = (values(old), values(new))
        let keys = Set(before.keys).union(after.keys).filter { before[$0] != after[$0] }
        var all = keys.sorted().map { Self(key: $0, old: before[$0], new: after[$0]) }
        if all.isEmpty { all = between(old?.text.lines[...] ?? [], new?.text.lines[...] ?? []) }
        if all.isEmpty, old?.original != new?.original {
            let sizes: [String?] = [old, new].map { $0?.original.map { "\($0.count) bytes" } }
            all = [Self(key: "binary content", old: sizes[0], new: sizes[1])]
        }
        return masked
            ? all.map { Self(key: $0.key, old: $0.old.map { _ in mask }, new: $0.new.map { _ in mask }) } : all
    }

    private static func between(_ old: ArraySlice<Substring>, _ new: ArraySlice<Substring>) -> [Self] {
        var (old, new) = (old, new)
        while !old.isEmpty, old.first == new.first { (old, new) = (old.dropFirst(), new.dropFirst()) }
        while !old.isEmpty, old.last == new.last { (old, new) = (old.dropLast(), new.dropLast()) }
        var (removed, added) = (Set(old.indices), Set(new.indices))
        if old.count + new.count <= maximumAlignedLines {
            (removed, added) = ([], [])
            for change in Array(new).difference(from: Array(old)) {
                switch change {
                case .remove(let offset, _, _): removed.insert(old.startIndex + offset)
                case .insert(let offset, _, _): added.insert(new.startIndex + offset)
                }
            }
        }
        return removed.union(added).sorted().map {
            Self(
                key: "line \($0 + 1)", old: removed.contains($0) ? String(old[$0]) : nil,
                new: added.contains($0) ? String(new[$0]) : nil)
        }
    }
}
