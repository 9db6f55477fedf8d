import ApusApp

extension ServiceContext {
    /// A part of the path that names a user, an order or a product.
    ///
    /// - Throws: `Problem` 404: a path with anything else in its place leads nowhere.
    func identifier(_ name: String) throws -> String {
        guard let id = parameters.get(name).flatMap(Identifiers.recordID) else {
            throw Problem.notFound("There is nothing at this path.")
        }
        return id
    }
}
