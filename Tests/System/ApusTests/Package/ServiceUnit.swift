import Foundation

/// Emulates the parts of systemd.exec(5) and systemd.service(5) that etcd's unit needs to start its program.
struct ServiceUnit {
    /// The settings of the section `[Service]`, in order.
    private let settings: [(name: String, value: String)]
    /// The unit's name without its suffix, such as `etcd` for etcd.service.
    private let prefix: String

    init(_ path: String) throws {
        prefix = URL(filePath: path).deletingPathExtension().lastPathComponent
        var isService = false
        var settings: [(String, String)] = []
        for line in try String(contentsOfFile: path, encoding: .utf8).split(separator: "\n") {
            if line.hasPrefix("[") { isService = line == "[Service]" }
            let sides = line.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
            if isService, !line.hasPrefix("#"), sides.count == 2 {
                settings.append((String(sides[0]), String(sides[1])))
            }
        }
        self.settings = settings
    }

    subscript(name: String) -> String? { settings.last { $0.name == name }?.value }

    /// Returns the unit's variables, which its environment files override. All paths are within `tree`.
    func environment(in tree: String) throws -> [String: String] {
        var environment: [String: String] = [:]
        for assignment in settings where assignment.name == "Environment" { assign(assignment.value, in: &environment) }
        for file in settings where file.name == "EnvironmentFile" {
            let path = tree + expanded(file.value.hasPrefix("-") ? String(file.value.dropFirst()) : file.value)
            for line in try String(contentsOfFile: path, encoding: .utf8).split(separator: "\n")
            where !line.hasPrefix("#") && !line.hasPrefix(";") {
                assign(String(line), in: &environment)
            }
        }
        return environment
    }

    private func assign(_ text: String, in environment: inout [String: String]) {
        let sides = text.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
        let value = expanded(String(sides.last ?? "")).trimmingCharacters(in: ["\"", "'"])
        environment[String(sides[0])] = value
    }

    private func expanded(_ text: String) -> String {
        text.replacing("%p", with: prefix).replacing("%H", with: ProcessInfo.processInfo.hostName)
    }

    /// Returns the program and its arguments. An argument `$NAME` expands to the words of that variable, if it has any.
    func command(_ environment: [String: String]) -> [String] {
        (self["ExecStart"] ?? "").split(separator: " ").flatMap { word in
            word.hasPrefix("$")
                ? environment[String(word.dropFirst()), default: ""].split(separator: " ").map(String.init)
                : [String(word)]
        }
    }
}
