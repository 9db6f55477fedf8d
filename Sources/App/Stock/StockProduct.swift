/// The application's own columns of a `StockTable`, which the home partition copies to the others when they change.
///
/// Each change of a product must give it a revision that is higher than all earlier ones, beginning with 1.
public protocol StockProduct: Codable, Sendable {
    /// Returns the first products that have changed after a revision, oldest first. Keep such a page below 1 MiB.
    static func changes(after revision: Int64, in connection: any SQLConnection) throws -> [Self]

    /// Inserts new products with counters of 0, and updates the others without changing their counters.
    static func store(_ changes: [Self], in connection: any SQLConnection) throws

    /// Returns the revision of the last product that `store` has written to this database, or 0.
    static func storedRevision(in connection: any SQLConnection) throws -> Int64

    /// Returns the highest revision that `changes` can return from this database, or 0. The default returns nil.
    ///
    /// With it, a home whose database has lost changes gets them back from a borrower. `changes` must then work in a borrower
    /// too, and `store` in the home, where it must keep the revisions. Without it, the loss is only reported.
    static func latestRevision(in connection: any SQLConnection) throws -> Int64?
}

extension StockProduct {
    /// Returns nil, so that the home never stores the products of a borrower.
    public static func latestRevision(in connection: any SQLConnection) throws -> Int64? { nil }
}
