import ApusObservability
import ApusPrimitives
import ApusText
import ArgumentParser
import Foundation

struct NewCommand: ParsableCommand {
    static let configuration: CommandConfiguration = .init(
        commandName: "new", abstract: "Create an application with two components, a saga, a test and a Dockerfile.",
        discussion: """
            It never overwrites a file.

            Exit status: 1 if the files cannot be written or one exists; 64 for an invalid name or flag.

            Examples:
              apus new demo && cd demo && apus dev
              apus new demo --url https://git.example.com/apus.git --version \(ApusVersion.number)
            """)

    @Argument(help: "The directory to create. The last part of its path names the application.")
    var name: String
    @OptionGroup(title: "Dependency on Apus")
    var dependency: ApusDependency.Flags

    func run() throws {
        guard !name.isEmpty else { throw ValidationError("the name is empty") }
        let directory = URL(filePath: name).standardizedFileURL
        let apus = try ApusDependency(dependency)
        let template = ProjectTemplate(
            name: try ProjectName(directory.lastPathComponent, dependingOn: apus), apus: apus)
        let files = template.files.map { (url: directory.appending(path: $0.key), text: $0.value + "\n") }
        if let existing = files.first(where: { FileManager.default.fileExists(atPath: $0.url.path) }) {
            throw CommandError("\(existing.url.path) already exists; nothing was written")
        }
        for (url, text) in files {
            do {
                try FileManager.default.createDirectory(
                    at: url.deletingLastPathComponent(), withIntermediateDirectories: true)
                try Data(text.utf8).write(to: url, options: .withoutOverwriting)
            } catch {
                throw CommandError("cannot write \(url.path): \(ErrorText.reason(error))")
            }
        }
        StandardStream.output.print(
            "Created \(template.name.identifier) in \(directory.path). There, `apus dev` runs it, and `swift test` tests it."
        )
    }
}
