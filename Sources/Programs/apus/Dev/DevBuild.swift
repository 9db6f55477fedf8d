import ApusApp
import ApusDeployment
import Foundation

/// A copy of a built program, which later builds cannot change. The copy is deleted with this object.
final class DevBuild: Sendable {
    let program: String
    let app: AppDescription
    private let directory: String

    /// Copies the executable `name` of the package in the current directory into `directory`, and runs its `describe`.
    init(_ name: String, directory: String, environment: [String: String]) async throws {
        let program = "\(directory)/\(name)"
        do {
            try FileManager.default.createDirectory(atPath: directory, withIntermediateDirectories: true)
            try FileManager.default.copyItem(atPath: ".build/debug/\(name)", toPath: program)
            let json = try await ProcessCommand(program, ["describe"], environment: environment)
                .output(as: "\(name) describe", through: directory)
            // The application's own code may print lines before the description.
            let tails = json.split(separator: UInt8(ascii: "\n")).lazy.map { json[$0.startIndex...] }
            guard let app = tails.compactMap({ try? JSONDecoder().decode(AppDescription.self, from: $0) }).first else {
                throw CommandError(
                    "`\(name) describe` printed no description; its @main type must be an App of ApusApp")
            }
            self.app = app
        } catch {
            try? FileManager.default.removeItem(atPath: directory)
            throw error
        }
        self.program = program
        self.directory = directory
    }

    deinit { try? FileManager.default.removeItem(atPath: directory) }
}
