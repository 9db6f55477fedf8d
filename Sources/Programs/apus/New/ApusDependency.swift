import ApusObservability
import ArgumentParser
import Foundation

struct ApusDependency {
    struct Flags: ParsableArguments {
        @Option(help: "A directory with the sources of Apus. Default: those installed with this program.")
        var path: String?
        @Option(help: "A git repository of Apus, instead of a directory.")
        var url: String?
        @Option(help: "With --url: this version or a later compatible one, such as \(ApusVersion.number).")
        var version: String?
        @Option(help: "With --url: this branch. Default: main.")
        var branch: String?
        @Option(help: "With --url: this commit.")
        var revision: String?
    }

    /// The element of `dependencies` in Package.swift.
    let declaration: String
    /// The name by which targets refer to the package.
    let name: String
    /// SwiftPM's identity of the package, which no other package may share.
    let identity: String
    /// The absolute path of the package or repository if it is on this machine.
    let directory: String?

    init(_ flags: Flags) throws {
        let requirements = try [("from", flags.version), ("branch", flags.branch), ("revision", flags.revision)]
            .compactMap { label, value in try value.map { "\(label): \(try Self.literal($0))" } }
        guard requirements.count <= (flags.url == nil ? 0 : 1), flags.url == nil || flags.path == nil else {
            throw ValidationError("give either --path, or --url with at most one of --version, --branch and --revision")
        }
        if let version = flags.version, version.wholeMatch(of: /[0-9]+(\.[0-9]+){2}([-+][0-9A-Za-z.+\-]+)?/) == nil {
            throw ValidationError("--version: '\(version)' is not a version such as \(ApusVersion.number)")
        }
        if let given = flags.url {
            guard given.contains(":") || FileManager.default.fileExists(atPath: given) else {
                throw ValidationError("--url: '\(given)' is neither a URL nor an existing directory")
            }
            let url = given.contains(":") ? given : "file://" + URL(filePath: given).standardizedFileURL.path
            declaration = ".package(url: \(try Self.literal(url)), \(requirements.first ?? #"branch: "main""#))"
            identity = Self.identity(of: url)
            name = identity
            directory = url.hasPrefix("file://") ? String(url.trimmingPrefix("file://")) : nil
        } else {
            guard let given = flags.path ?? ApusSources.directory else {
                throw ValidationError("the sources of Apus are not installed with this program; give --path or --url")
            }
            let path = URL(filePath: given).standardizedFileURL.path
            guard FileManager.default.fileExists(atPath: "\(path)/Package.swift") else {
                throw ValidationError("--path: \(path) has no Package.swift")
            }
            declaration = ".package(name: \"apus\", path: \(try Self.literal(path)))"
            identity = Self.identity(of: path)
            name = "apus"
            directory = path
        }
    }

    private static func identity(of location: String) -> String {
        let last = location.split(separator: "/").last ?? ""
        return (last.hasSuffix(".git") ? last.dropLast(4) : last).lowercased()
    }

    /// Swift, Dockerfiles and shells escape in different ways, so text that needs an escape in any of them is rejected.
    private static func literal(_ text: String) throws -> String {
        guard !text.isEmpty, !text.utf8.contains(where: { $0 < 0x20 || "\"'`\\$".utf8.contains($0) }) else {
            throw ValidationError(
                "\(text.debugDescription) is empty, or has a quote, a backslash, $ or a control character")
        }
        return "\"\(text)\""
    }
}
