import Testing

@testable import ApusApp
@testable import ArgumentParser
@testable import apus
@testable import shop

/// Runs ArgumentParser's checks of declarations, which scripts/tuned-frontend removes from the start of each program.
struct CommandDeclarationTests {
    private struct Empty: App {
        static let components: [any Component.Type] = []
    }

    private struct Clash: ParsableCommand {
        @Flag(name: .short) var verbose = false
        @Flag(name: .short) var version = false
    }

    private struct Parent: ParsableCommand {
        static let configuration = CommandConfiguration(subcommands: [Clash.self])
    }

    @Test func `every command has a valid declaration`() throws {
        let roots: [any ParsableCommand.Type] = [
            ApusCommand.self, CtlRoot.self, RootCommand<Shop>.self, RootCommand<Empty>.self,
        ]
        for root in roots { try validate(root) }
    }

    @Test func `a name that a subcommand uses twice is found`() {
        #expect(throws: (any Error).self) { try validate(Parent.self) }
    }

    private func validate(_ command: any ParsableCommand.Type) throws {
        try command._validate(parent: nil)
        for subcommand in command.configuration.subcommands { try validate(subcommand) }
    }
}
