import ApusApp
import ArgumentParser

/// A command of every `App`, with up to three groups of flags for the variables that it reads.
///
/// The groups are siblings, because a debug build of ArgumentParser takes four times as long for each level of nesting.
struct FlaggedCommand<Command: AsyncParsableCommand, First: VariableFlags, Second: VariableFlags, Third: VariableFlags>:
    AsyncParsableCommand
{
    static var configuration: CommandConfiguration { Command.configuration }

    @OptionGroup var command: Command
    @OptionGroup var first: First
    @OptionGroup var second: Second
    @OptionGroup var third: Third

    mutating func run() async throws {
        // Safe: nothing else uses the command while it runs.
        nonisolated(unsafe) var command: Command = command
        try await third.apply { try await second.apply { try await first.apply { try await command.run() } } }
    }
}

/// Fills the unused groups of a `FlaggedCommand`.
struct NoFlags: VariableFlags {}

/// A command of every `App` that only has subcommands, each of which gets the flags.
struct FlaggedGroup<Group: ParsableCommand, Flags: VariableFlags>: ParsableCommand {
    static var configuration: CommandConfiguration {
        var configuration: CommandConfiguration = Group.configuration
        configuration.subcommands = configuration.subcommands.map { $0.adding(Flags.self) }
        configuration.defaultSubcommand = configuration.defaultSubcommand.map {
            $0.adding(Flags.self)
        }
        return configuration
    }
}

extension ParsableCommand {
    static func adding<Flags: VariableFlags>(_: Flags.Type) -> any ParsableCommand.Type {
        adding(Flags.self, NoFlags.self, NoFlags.self)
    }

    static func adding<First: VariableFlags, Second: VariableFlags, Third: VariableFlags>(
        _: First.Type, _: Second.Type, _: Third.Type
    ) -> any ParsableCommand.Type {
        func wrap<Command: AsyncParsableCommand>(_: Command.Type) -> any ParsableCommand.Type {
            FlaggedCommand<Command, First, Second, Third>.self
        }
        guard let command = self as? any AsyncParsableCommand.Type else { return self }
        return wrap(command)
    }

    static func addingToSubcommands<Flags: VariableFlags>(_: Flags.Type) -> any ParsableCommand.Type {
        FlaggedGroup<Self, Flags>.self
    }
}

/// Gives a cluster its own default data directory, and drops the variables that apply only to a single process.
struct ClusterDefaults: VariableFlags {
    func adjust(_ variables: inout AppVariables) {
        if variables["APUS_DATA"] == nil { variables.values["APUS_DATA"] = "shop-cluster-data" }
        let ignored: [String] = InstancePlan.variableNames + ["APUS_COMPONENTS", "APUS_INTERNAL_HOST", "APUS_ZONE"]
        for name in ignored { variables.values[name] = nil }
    }
}

/// Lets `health` ask the one component of a process without the gateway.
struct HealthAddress: VariableFlags {
    func adjust(_ variables: inout AppVariables) throws {
        guard variables["APUS_COMPONENTS"] != nil, !variables.list("APUS_COMPONENTS").contains(RunPlan.gateway) else {
            return
        }
        guard let port = try variables.number("SHOP_INTERNAL_PORT", in: 0...65_535), port != 0 else {
            throw AppError.invalid("SHOP_INTERNAL_PORT: a health check needs a fixed port")
        }
        variables.values["APUS_PORT"] = "\(port)"
        variables.values["APUS_HOST"] = variables["APUS_INTERNAL_HOST"]
    }
}
