/// The rules for the names of applications and components, which become names of files, schemas and workloads.
enum DeclaredName {
    /// Two names must fit into the 63 bytes of a PostgreSQL schema or a Kubernetes label.
    private static let maxLength: Int = 30

    static func standard(for type: Any.Type) -> String {
        String(describing: type).lowercased().filter { $0 != "_" }
    }

    /// Returns a name for an internal method of a route, which differs for each route.
    static func escaping(_ route: String) -> String {
        let parts: [String] = route.map { $0.isLetter && $0.isASCII ? "\($0)" : $0.utf8.map { "_\($0)" }.joined() }
        return parts.joined()
    }

    static func check(_ name: String) throws {
        guard name.count <= maxLength, name.wholeMatch(of: /[a-z][a-z0-9]*/) != nil else {
            throw AppError(
                "'\(name)' is not a valid name; set `name` to at most \(maxLength) lowercase letters and digits")
        }
        guard ![EventLog.service, DataLayout.controlName].contains(name) else {
            throw AppError("the name '\(name)' is reserved; set `name` to another")
        }
    }

    static func checkDistinct(_ names: [String], message: (String) -> String) throws {
        var seen: Set<String> = []
        if let name = names.first(where: { !seen.insert($0).inserted }) { throw AppError(message(name)) }
    }
}
