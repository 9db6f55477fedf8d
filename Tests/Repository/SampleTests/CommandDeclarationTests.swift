import Testing

@testable import ApusApp
@testable import ArgumentParser
@testable import apus
@testable import shop

/// Checks the declarations of all commands. A debug build of ArgumentParser checks only the one that it runs.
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

    /// Each level of nesting multiplies the time of those checks by four, and the tests start hundreds of shops.
    @Test(arguments: ["run", "cluster"])
    func `the option groups of a shop's process are not nested`(name: String) throws {
        let commands = RootCommand<Shop>.configuration.subcommands
        let command = try #require(commands.first { $0.configuration.commandName == name })
        #expect(groupDepth(of: command) == 1)
    }

    private func groupDepth(of type: any ParsableArguments.Type) -> Int {
        let groups = Mirror(reflecting: type.init()).children.compactMap { $0.value as? any ArgumentGroup }
        return groups.map { 1 + groupDepth(of: $0.argumentsType) }.max() ?? 0
    }

    private func validate(_ command: any ParsableCommand.Type) throws {
        try command._validate(parent: nil)
        for subcommand in command.configuration.subcommands { try validate(subcommand) }
    }
}

private protocol ArgumentGroup {
    var argumentsType: any ParsableArguments.Type { get }
}

extension OptionGroup: ArgumentGroup {
    fileprivate var argumentsType: any ParsableArguments.Type { Value.self }
}
