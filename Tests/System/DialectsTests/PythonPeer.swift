import TestSupport

/// Runs a script of Tests/System/Peers/Dialects with packages from a folder of their own.
struct PythonPeer {
    /// A folder in `~/.cache/apus/python`.
    let packages: String

    /// - Returns: what it printed.
    /// - Throws: `ForeignProgram.Failed` with that, unless it succeeds.
    @discardableResult
    func run(_ script: String, _ arguments: String...) async throws -> String {
        try await ForeignProgram.python(script, arguments, packages: packages, in: "System/Peers/Dialects").run()
    }
}
