import ArgumentParser

struct MeshCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "mesh", abstract: "Identities and policies of the mesh.",
        subcommands: [
            MeshApplyCommand.self, MeshDeleteCommand.self, MeshGetCommand.self, MeshStrictCommand.self,
            MeshPermissiveCommand.self, MeshCheckCommand.self,
        ])
}
