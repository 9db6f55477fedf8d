import Foundation

/// Finds the programs that `scripts/prepare` installs from conda-forge.
public enum CondaProgram {
    /// Returns the path of a program in an environment that the script names, such as `clients`.
    ///
    /// - Throws: `ForeignProgram.Failed` if it is not installed.
    public static func path(_ name: String, in environment: String) throws -> String {
        let variables = ProcessInfo.processInfo.environment
        let cache = variables["XDG_CACHE_HOME"] ?? "\(variables["HOME"] ?? "")/.cache"
        let path = "\(cache)/apus/conda/\(environment)/bin/\(name)"
        guard FileManager.default.isExecutableFile(atPath: path) else {
            throw ForeignProgram.Failed(description: "\(path) does not exist; run scripts/prepare test")
        }
        return path
    }
}
