import ArgumentParser

struct MeshCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "mesh", abstract: "Manage service mesh identities and policies.",
        subcommands: [
            Init.self, Authority.self, Token.self, AllowUser.self, DenyUser.self, Revoke.self, Roots.self, Rotate.self,
            Destroy.self, Apply.self, Get.self, Delete.self, Strict.self, Permissive.self, Check.self,
        ])
}
