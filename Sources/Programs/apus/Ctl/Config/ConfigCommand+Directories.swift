import ApusConfig
import ApusCoordination
import ArgumentParser

extension ConfigCommand {
    struct Import: ConfigLeaf {
        static let configuration = CommandConfiguration(
            commandName: "import", abstract: "Check a directory of files, then publish those that differ.")

        @Argument(
            help:
                "A directory with application/environment/name or application/name, or a Spring Cloud Config repository."
        )
        var folder: String
        @Option(help: "The suffixes of file names that are environments.") var environments = ConfigImport
            .usualEnvironments.joined(separator: ",")
        @Flag(help: "Encrypt all files.") var secret = false
        @Flag(help: "Publish nothing.") var dryRun = false
        @OptionGroup var note: Note
        @OptionGroup var input: Input
        @OptionGroup var common: Common

        func run(_ access: ConfigAccess) async throws {
            var job = ConfigImport(folder: folder, namespace: common.namespace)
            job.environments = environments.split { $0 == "," || $0 == " " }.map(String.init)
            job.encoding = input.encoding
            (job.isSecret, job.isDryRun) = (secret, dryRun)
            try await show(job.run(as: access, note: note.message)) {
                [$0.state.rawValue, $0.file, $0.path?.description, $0.warning]
            }
        }
    }

    struct Export: ConfigLeaf {
        static let configuration = CommandConfiguration(
            commandName: "export", abstract: "Write the files of a namespace to a directory, except secret ones.")

        @Argument(help: "The directory; created if it does not exist.") var folder: String
        @OptionGroup var common: Common

        func run(_ access: ConfigAccess) async throws {
            let written = try access.export(namespace: common.namespace, to: folder)
            let omitted = try Set(access.list(namespace: common.namespace).map(\.path)).subtracting(written).sorted()
            let lines = written.map { "written\t\($0)\n" } + omitted.map { "omitted\t\($0)\n" }
            try show(["written": written, "omitted": omitted], text: lines.joined())
        }
    }

    struct Schema: ConfigLeaf {
        static let configuration = CommandConfiguration(
            commandName: "schema", abstract: "Print, set or remove the schema of an application.")

        @Argument(help: "The application.") var application: String
        @Argument(help: "Keys with their types, such as `db.pool: int 1..100`.") var file: String?
        @Flag(help: "Remove the schema.") var remove = false
        @OptionGroup var note: Note
        @OptionGroup var input: Input
        @OptionGroup var common: Common

        func run(_ access: ConfigAccess) async throws {
            let scope = ConfigScope(namespace: common.namespace, application: application)
            switch (file, remove) {
            case (nil, false):
                guard let items = try await access.schema(of: scope)?.items else {
                    throw CtlFailure(.error, "\(application) has no schema")
                }
                return try show(items, text: ConfigFormat.yaml.render(items))
            case (let file?, false):
                let format = ConfigFormat(fileName: file)
                let schema = try ConfigSchema(
                    input.read(file, as: format).text, format: format == .text ? .yaml : format)
                try await access.setSchema(schema, of: scope, note.write)
            case (nil, true): try await access.setSchema(nil, of: scope, note.write)
            case (_?, true): throw CtlFailure.arguments("give either a file or --remove")
            }
            try done()
        }
    }
}
