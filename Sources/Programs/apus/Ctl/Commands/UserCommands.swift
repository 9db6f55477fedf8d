import ApusEtcd
import ApusEtcdAPI
import ArgumentParser
import SwiftProtobuf

struct UserCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "user", abstract: "Manage users and their roles.",
        subcommands: [
            Add.self, Delete.self, Get.self, List.self, Passwd.self, GrantRole.self, RevokeRole.self,
        ])

    static func password(of user: String, asks: Bool) throws -> String {
        guard asks else { return readLine() ?? "" }
        let first = try CtlInput.secret("Password of \(user): ")
        guard try CtlInput.secret("Type password of \(user) again for confirmation: ") == first else {
            throw CtlFailure.arguments("given passwords are different")
        }
        return first
    }

    struct Add: CtlLeaf {
        static let configuration = CommandConfiguration(
            abstract: "Create a user.",
            discussion: "Prompts for the password unless it is given as name:password or with a flag.")
        @Argument(help: "Name, or name:password.") var words: [String] = []
        @Flag(
            inversion: .prefixedNo,
            help: "Prompt for the password; otherwise, read it from the first line of standard input.")
        var interactive = true
        @Option(help: "Password of the new user.") var newUserPassword: String?
        @Flag(help: "Create the user without a password, to authenticate with a certificate.") var noPassword = false
        @OptionGroup(title: "Global options") var global: GlobalOptions

        func run(_ session: CtlSession) async throws {
            let word: String = try words.only(or: "user add command requires user name as its argument")
            var request = EtcdAuthUserAddRequest()
            request.name = word
            if noPassword {
                request.options.noPassword = true
            } else if let newUserPassword {
                request.password = newUserPassword
            } else if let colon = word.firstIndex(of: ":") {
                request.name = String(word[..<colon])
                request.password = String(word[word.index(after: colon)...])
                guard !request.name.isEmpty else { throw CtlFailure.arguments("empty user name is not allowed") }
            } else {
                request.password = try UserCommand.password(of: word, asks: interactive)
            }
            let response = try await session.client.userAdd(request)
            try session.output.confirm(response, response.header, "User \(request.name) created")
        }
    }

    struct Delete: CtlLeaf {
        static let configuration = CommandConfiguration(abstract: "Delete a user.")
        @Argument(help: "Name of the user.") var words: [String] = []
        @OptionGroup(title: "Global options") var global: GlobalOptions

        func run(_ session: CtlSession) async throws {
            let name: String = try words.only(or: "user delete command requires user name as its argument")
            let response = try await session.client.userDelete(.with { $0.name = name })
            try session.output.confirm(response, response.header, "User \(name) deleted")
        }
    }

    struct Get: CtlLeaf {
        static let configuration = CommandConfiguration(abstract: "Show the roles of a user.")
        @Argument(help: "Name of the user.") var words: [String] = []
        @Flag(help: "Show the permissions of the roles too.") var detail = false
        @OptionGroup(title: "Global options") var global: GlobalOptions

        func run(_ session: CtlSession) async throws {
            let name: String = try words.only(or: "user get command requires user name as its argument")
            let response = try await session.client.userGet(.with { $0.name = name })
            guard detail else {
                return try session.output.show(response) {
                    $0.line("User: \(name)")
                    $0.line("Roles:\(response.roles.map { " \($0)" }.joined())")
                }
            }
            print("User: \(name)")
            for role in response.roles {
                print("")
                try session.output.show(try await session.client.roleGet(.with { $0.role = role }), role: role)
            }
        }
    }

    struct List: CtlLeaf {
        static let configuration = CommandConfiguration(abstract: "List all users.")
        @OptionGroup(title: "Global options") var global: GlobalOptions

        func run(_ session: CtlSession) async throws {
            let response = try await session.client.userList()
            try session.output.show(response) { text in
                for user in response.users { text.line(user) }
            }
        }
    }

    struct Passwd: CtlLeaf {
        static let configuration = CommandConfiguration(abstract: "Change the password of a user.")
        @Argument(help: "Name of the user.") var words: [String] = []
        @Flag(
            inversion: .prefixedNo,
            help: "Prompt for the password; otherwise, read it from the first line of standard input.")
        var interactive = true
        @OptionGroup(title: "Global options") var global: GlobalOptions

        func run(_ session: CtlSession) async throws {
            let name: String = try words.only(or: "user passwd command requires user name as its argument")
            let password = try UserCommand.password(of: name, asks: interactive)
            let response = try await session.client.userChangePassword(
                .with {
                    $0.name = name
                    $0.password = password
                })
            try session.output.confirm(response, response.header, "Password updated")
        }
    }

    struct GrantRole: CtlLeaf {
        static let configuration = CommandConfiguration(commandName: "grant-role", abstract: "Grant a role to a user.")
        @Argument(help: "User and role.") var words: [String] = []
        @OptionGroup(title: "Global options") var global: GlobalOptions

        func run(_ session: CtlSession) async throws {
            guard words.count == 2 else {
                throw CtlFailure.arguments("user grant command requires user name and role name as its argument")
            }
            let response = try await session.client.userGrantRole(
                .with {
                    $0.user = words[0]
                    $0.role = words[1]
                })
            try session.output.confirm(response, response.header, "Role \(words[1]) is granted to user \(words[0])")
        }
    }

    struct RevokeRole: CtlLeaf {
        static let configuration = CommandConfiguration(
            commandName: "revoke-role", abstract: "Revoke a role from a user.")
        @Argument(help: "User and role.") var words: [String] = []
        @OptionGroup(title: "Global options") var global: GlobalOptions

        func run(_ session: CtlSession) async throws {
            guard words.count == 2 else {
                throw CtlFailure.arguments("user revoke-role requires user name and role name as its argument")
            }
            let response = try await session.client.userRevokeRole(
                .with {
                    $0.name = words[0]
                    $0.role = words[1]
                })
            try session.output.confirm(response, response.header, "Role \(words[1]) is revoked from user \(words[0])")
        }
    }
}
