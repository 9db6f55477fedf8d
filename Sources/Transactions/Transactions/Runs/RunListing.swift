package struct RunListing: Sendable, Codable {
    /// The sorted names of the registered jobs, workflows and sagas.
    package var kinds: [String]
    /// The sorted kinds that are paused, in at least one partition.
    package var pausedKinds: [String] = []
    /// The runs whose ID equals `RunQuery.text`, however old they are. Only the first page has them.
    package var exactMatches: [RunSummary] = []
    /// The matching runs, newest first.
    package var runs: [RunSummary] = []
    /// The cursor to pass as `RunQuery.before` for the next page; nil if there are no older runs.
    package var next: RunPosition?
}

extension RunListing {
    /// Merges one page from each of several databases, newest runs first.
    package init(merging pages: [RunListing], for query: RunQuery) {
        self.init(
            kinds: Set(pages.flatMap(\.kinds)).sorted(), pausedKinds: Set(pages.flatMap(\.pausedKinds)).sorted(),
            exactMatches: pages.flatMap(\.exactMatches))
        // Each database has been read only as far back as its `next` cursor. Stop at the newest of these cursors.
        // Going further back could skip runs that one of the databases has not returned yet.
        let end: RunPosition? = pages.compactMap(\.next).max()
        let all: [RunSummary] = pages.flatMap(\.runs).filter { run in end.map { run.position >= $0 } ?? true }
            .sorted { $0.position > $1.position }
        let last: RunPosition? = all.prefix(query.clampedLimit).last?.position
        // `last` is the position of the last run that fits on this page. Keep all runs that tie with `last`, even if
        // the page then exceeds its limit. The next page starts strictly after `last`, and would skip them.
        runs = all.filter { run in last.map { run.position >= $0 } ?? true }
        next = runs.count < all.count ? last : end
    }
}
