import ArgumentParser

struct MeshCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "mesh", abstract: "Identity and policy of the services in a mesh.",
        subcommands: [
            Init.self, Authority.self, Token.self, AllowUser.self, DenyUser.self, Revoke.self, Roots.self, Rotate.self,
            Destroy.self, MeshApplyCommand.self, MeshDeleteCommand.self, MeshGetCommand.self, MeshStrictCommand.self,
            MeshPermissiveCommand.self, MeshCheckCommand.self,
        ])
}
