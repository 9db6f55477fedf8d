import TestSupport

/// Runs a script of Tests/System/Peers/Dialects with its own directory of packages.
struct PythonPeer {
    /// The name of a directory in `~/.cache/apus/python`.
    let packages: String

    /// - Returns: the script's output.
    /// - Throws: `ForeignProgram.Failed` with the output if the script fails.
    @discardableResult
    func run(_ script: String, _ arguments: String...) async throws -> String {
        try await ForeignProgram.python(script, arguments, packages: packages, in: "System/Peers/Dialects").run()
    }
}
