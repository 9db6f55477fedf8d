/// Lets a front tell a 5xx that the owner's handler has thrown from a failure of its call to the owner.
///
/// The public port hides the details of failed calls. Those of the handler are meant for clients, as without partitions.
enum OwnerProblems {
    /// The member of a problem that names the method whose handler has thrown it.
    static let member: String = "thrown_by"

    /// Returns the error that an owner sends for one of the handler.
    static func marking(_ error: any Error, of method: RPCSignature) -> any Error {
        guard var problem = error as? Problem, problem.status >= 500, problem.slug == nil, problem.failedService == nil
        else { return error }
        problem.extensions[member] = .string(method.name)
        return problem
    }

    /// Returns the error that a front throws for one of its call.
    static func restoring(_ error: any Error, of method: RPCSignature) -> any Error {
        guard var problem = error as? Problem, problem.extensions[member] == .string(method.name) else { return error }
        problem.extensions[member] = nil
        problem.failedService = nil
        return problem
    }
}
