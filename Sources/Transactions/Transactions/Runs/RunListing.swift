/// One page of the result of a `RunQuery`.
package struct RunListing: Sendable, Codable {
    /// The sorted names of the registered sagas and workflows.
    package var names: [String]
    /// The runs whose ID equals `RunQuery.text`, however old they are. Only the first page has them.
    package var exactMatches: [RunSummary] = []
    /// The matching runs, newest first.
    package var runs: [RunSummary] = []
    /// The cursor to pass as `RunQuery.before` for the next page; nil if there are no older runs.
    package var next: RunPosition?
}

extension RunListing {
    /// Merges one page from each of several databases. The merged page stops at the newest of their `next` cursors.
    /// Older runs wait for a later page, because that cursor's database may have unread runs that sort before them.
    package init(merging pages: [RunListing], for query: RunQuery) {
        self.init(names: Set(pages.flatMap(\.names)).sorted(), exactMatches: pages.flatMap(\.exactMatches))
        let end: RunPosition? = pages.compactMap(\.next).max()
        let all: [RunSummary] = pages.flatMap(\.runs).filter { run in end.map { run.position >= $0 } ?? true }
            .sorted { $0.position > $1.position }
        let last: RunPosition? = all.prefix(query.clampedLimit).last?.position
        // Runs of different databases can have the same position. They stay on one page, or paging would skip some.
        runs = all.filter { run in last.map { run.position >= $0 } ?? true }
        next = runs.count < all.count ? last : end
    }
}
