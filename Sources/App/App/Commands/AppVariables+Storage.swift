import Foundation

extension AppVariables {
    /// The directory that `APUS_DATA` names.
    var dataDirectory: URL { URL(filePath: self["APUS_DATA"] ?? "data", directoryHint: .isDirectory) }

    /// Whether no file outlasts this process, as `APUS_STATELESS` says. It throws `AppError.invalid` unless that is 1, 0 or `auto`.
    public var isStateless: Bool {
        get throws {
            guard let text = self["APUS_STATELESS"] else { return false }
            if detectsVolume { return !hasVolume }
            guard let isOn = try? flag("APUS_STATELESS") else {
                throw AppError.invalid("APUS_STATELESS: '\(text)' is not 1, 0 or auto")
            }
            return isOn
        }
    }

    /// The error for a stateless process that has no database.
    var missingDatabaseError: AppError {
        guard detectsVolume else {
            return .invalid("set DATABASE_URL: APUS_STATELESS says that this process keeps no files")
        }
        return .invalid(
            "set DATABASE_URL, or mount a volume at \(dataDirectory.path): the files of a container are lost when it is "
                + "replaced. To use them anyway, set APUS_STATELESS=0")
    }

    private var detectsVolume: Bool { self["APUS_STATELESS"] == "auto" }

    /// In a container, every file system but that of the root directory was mounted from outside.
    private var hasVolume: Bool { Self.fileSystem(of: dataDirectory) != Self.fileSystem(of: URL(filePath: "/")) }

    /// Returns the number of the file system that has a directory, or on which it would be created.
    private static func fileSystem(of directory: URL) -> Int? {
        var existing: URL = directory.absoluteURL.standardizedFileURL
        while !FileManager.default.fileExists(atPath: existing.path), existing.pathComponents.count > 1 {
            existing.deleteLastPathComponent()
        }
        let attributes = try? FileManager.default.attributesOfItem(atPath: existing.resolvingSymlinksInPath().path)
        return (attributes?[.systemNumber] as? NSNumber)?.intValue
    }
}
