import ApusApp

extension ServiceContext {
    /// Returns a path parameter as the ID of a user or an order, or throws `Problem` 404.
    func identifier(_ name: String) throws -> String {
        guard let id = parameters.get(name).flatMap(Identifiers.recordID) else {
            throw Problem.notFound("There is nothing at this path.")
        }
        return id
    }
}
