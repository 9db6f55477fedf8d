package import ApusAuthorization
package import ApusRPC

extension Problem {
    /// The answer to a caller whom the mesh refuses. A 401 has the challenge that HTTP demands of it.
    ///
    /// - Parameter policy: what the member `policy` tells the caller.
    package static func denied(_ denial: MeshVerdict.Denial, policy: String) -> Problem {
        var problem =
            denial.status == 401
            ? Problem.unauthorized(denial.message) : Problem(status: denial.status, detail: denial.message)
        problem.extensions["policy"] = .string(policy)
        return problem
    }
}
