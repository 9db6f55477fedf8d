import Foundation

/// How systemd starts the program of a unit: systemd.exec(5) and systemd.service(5), as far as etcd's unit goes.
struct ServiceUnit {
    /// Of the section `[Service]`, in their order.
    private let settings: [(name: String, value: String)]
    /// `etcd` for etcd.service.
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

    /// What its files say wins over the unit itself. All paths are in `tree`.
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

    /// The program and its arguments: `$NAME` alone becomes as many words as it has, none when it is empty.
    func command(_ environment: [String: String]) -> [String] {
        (self["ExecStart"] ?? "").split(separator: " ").flatMap { word in
            word.hasPrefix("$")
                ? environment[String(word.dropFirst()), default: ""].split(separator: " ").map(String.init)
                : [String(word)]
        }
    }
}
