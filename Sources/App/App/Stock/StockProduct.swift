/// The application's own columns of a `StockTable`, which the home partition copies to the others when they change.
public protocol StockProduct: Codable, Hashable, Sendable {
    /// Returns all products in a stable sequence, without their counters.
    static func catalog(in connection: any SQLConnection) throws -> [Self]

    /// Inserts new products with counters of 0, and updates the others without changing their counters.
    static func store(_ catalog: [Self], in connection: any SQLConnection) throws
}
