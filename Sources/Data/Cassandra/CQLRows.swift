/// All rows of a query. A page is fetched when the one before has been read, each within the client's timeout.
public struct CQLRows: AsyncSequence, Sendable {
    public struct AsyncIterator: AsyncIteratorProtocol {
        fileprivate var query: CQLRows
        fileprivate var page: ArraySlice<CQLRow> = []
        fileprivate var hasMore = true

        public mutating func next() async throws -> CQLRow? {
            while page.isEmpty, hasMore {
                let result = try await query.client.execute(query.statement, options: query.options)
                (page, hasMore) = (result.rows[...], result.pagingState != nil)
                query.options.pagingState = result.pagingState
            }
            return page.popFirst()
        }
    }

    let client: CassandraClient
    let statement: CQLStatement
    var options: CQLOptions

    public func makeAsyncIterator() -> AsyncIterator { AsyncIterator(query: self) }
}
