/// A least-recently-used table of responses by URL, bounded in bytes.
struct CacheTable: Sendable {
    private struct Entry {
        /// The responses that are stored for the URL, newest first.
        var variants: [StoredResponse]
        var bytes: Int
        var older: String?
        var newer: String?
    }

    static let maxVariants = 8

    private let maxBytes: Int
    private(set) var bytes = 0
    private var entries: [String: Entry] = [:]
    private var oldest: String?
    private var newest: String?

    init(maxBytes: Int) {
        self.maxBytes = maxBytes
    }

    /// Returns the responses for a URL, and marks the URL as recently used.
    mutating func variants(of url: String) -> [StoredResponse] {
        guard let entry = unlink(url) else { return [] }
        link(entry, as: url)
        return entry.variants
    }

    mutating func store(_ response: StoredResponse, as url: String) {
        let others =
            unlink(url)?.variants.filter { $0.scope != response.scope || $0.selectors != response.selectors } ?? []
        let variants = [response] + others.prefix(Self.maxVariants - 1)
        link(Entry(variants: variants, bytes: variants.reduce(url.utf8.count) { $0 + $1.bytes }), as: url)
        while bytes > maxBytes, let oldest { remove(oldest) }
    }

    mutating func remove(_ url: String) { _ = unlink(url) }

    private mutating func link(_ entry: Entry, as url: String) {
        entries[url] = Entry(variants: entry.variants, bytes: entry.bytes, older: newest)
        if let newest { entries[newest]?.newer = url } else { oldest = url }
        newest = url
        bytes += entry.bytes
    }

    private mutating func unlink(_ url: String) -> Entry? {
        guard let entry = entries.removeValue(forKey: url) else { return nil }
        if let older = entry.older { entries[older]?.newer = entry.newer } else { oldest = entry.newer }
        if let newer = entry.newer { entries[newer]?.older = entry.older } else { newest = entry.older }
        bytes -= entry.bytes
        return entry
    }
}
