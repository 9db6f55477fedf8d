import ApusText
import ArgumentParser

struct ContractCommand<A: App>: AsyncParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "contract", abstract: "Write everything that outlives a deploy to a file that you commit.",
            discussion: """
                It prints the changes since the file was written. If one of them is incompatible, it leaves the file as it \
                is and exits with 1. It needs no data and no server.
                """)
    }

    @Argument(help: "The file.") var file: String = AppContract.fileName
    @Flag(help: "Write the file even if a change is incompatible.") var accept: Bool = false

    func run() async throws {
        guard !file.isEmpty else { throw AppError.invalid("the name of the file is empty") }
        let old: AppContract? = try AppContract.read(from: file)
        let contract: AppContract = try await AppContract.of(A.self, secrets: .current)
        if let old {
            let changes: [ContractChange] = contract.changes(since: old)
            guard !changes.isEmpty else { return StandardStream.output.print("\(file) is up to date.") }
            StandardStream.output.print(changes.report)
            guard accept || changes.allSatisfy(\.isCompatible) else {
                throw AppError("\(file) was not updated; undo the incompatible changes, or pass --accept")
            }
        }
        try contract.write(to: file)
        StandardStream.output.print("\(old == nil ? "Created" : "Updated") \(file).")
    }
}
