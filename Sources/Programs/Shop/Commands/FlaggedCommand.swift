import ApusApp
import ArgumentParser
import Foundation

/// Flags that stand for variables: `--cart-listen` sets `SHOP_CART_LISTEN`.
protocol ShopFlags: ParsableArguments {
    /// Changes the variables further, after the flags have been set.
    func adjust(_ variables: inout AppVariables) throws
}

/// A command of every `App`, with up to three groups of flags for the variables that it reads.
///
/// The groups are siblings, because a debug build of ArgumentParser takes four times as long for each level of nesting.
struct FlaggedCommand<Command: AsyncParsableCommand, First: ShopFlags, Second: ShopFlags, Third: ShopFlags>:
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
struct NoFlags: ShopFlags {}

/// A command of every `App` that only has subcommands, each of which gets the flags.
struct FlaggedGroup<Group: ParsableCommand, Flags: ShopFlags>: ParsableCommand {
    static var configuration: CommandConfiguration {
        var configuration: CommandConfiguration = Group.configuration
        configuration.subcommands = configuration.subcommands.map { ShopVariables.adding(Flags.self, to: $0) }
        configuration.defaultSubcommand = configuration.defaultSubcommand.map {
            ShopVariables.adding(Flags.self, to: $0)
        }
        return configuration
    }
}

extension ShopFlags {
    func adjust(_ variables: inout AppVariables) {}

    /// Runs `body` with the variables that the flags set.
    fileprivate func apply(_ body: () async throws -> Void) async throws {
        let variables: AppVariables = try reading { $0 }
        do { try await variables.apply(body) } catch { throw reworded(error) }
    }

    func reading<Value>(_ body: (AppVariables) throws -> Value) throws -> Value {
        var variables: AppVariables = .current
        for (flag, variable, value) in entries where value != nil {
            guard value?.allSatisfy(\.isWhitespace) == false else {
                throw AppError.invalid("\(flag): the value is empty")
            }
            variables.values[variable] = value
        }
        do {
            try adjust(&variables)
            return try body(variables)
        } catch {
            throw reworded(error)
        }
    }

    /// Returns an error that names each setting as the operator has given it, and otherwise by its flag.
    func reworded(_ error: any Error) -> any Error {
        var spellings: [String: String] = [:]
        for (own, standard) in ShopVariables.standardNames where AppVariables.current[own] != nil {
            spellings[standard] = own
        }
        for (flag, variable, value) in entries {
            let standard: String = ShopVariables.standardNames[variable] ?? variable
            let given: String? = [variable, standard].first { AppVariables.current[$0] != nil }
            for name in [variable, standard] { spellings[name] = value == nil ? given ?? flag : flag }
        }
        let text: String = "\(error)".replacing(/[A-Z][A-Z_]+/) { spellings[String($0.output)] ?? String($0.output) }
        guard text != "\(error)" else { return error }
        let isInvalid: Bool = error is ValidationError || (error as? AppError)?.isInvalidSetting == true
        return isInvalid ? AppError.invalid(text) : AppError(text, cause: error)
    }

    private var entries: [(flag: String, variable: String, value: String?)] {
        Mirror(reflecting: self).children.map { label, option in
            let words: String = (label ?? "").dropFirst().replacing(/([a-z])([A-Z])/) { "\($0.1)_\($0.2)" }.uppercased()
            let flag: String = "--" + words.lowercased().replacing("_", with: "-")
            if let list = (option as? Option<[String]>)?.wrappedValue {
                return (flag, "SHOP_\(words)S", list.isEmpty ? nil : list.map { "\($0)\n" }.joined())
            }
            let isOn: Bool = (option as? Flag<Bool>)?.wrappedValue == true
            return (flag, "SHOP_\(words)", isOn ? "1" : (option as? Option<String?>)?.wrappedValue)
        }
    }
}

/// Gives a cluster its own default data directory, and drops the variables that apply only to a single process.
struct ClusterDefaults: ShopFlags {
    func adjust(_ variables: inout AppVariables) {
        if variables["SHOP_DATA"] ?? variables["APUS_DATA"] == nil {
            variables.values["SHOP_DATA"] = "shop-cluster-data"
        }
        let ignored: [String] = ShopVariables.instanceNames + ["SHOP_ONLY", "SHOP_INTERNAL_HOST", "SHOP_ZONE"]
        for name in ignored { variables.values[name] = nil }
    }
}

/// Lets `health` ask the one component of a process without the gateway.
struct HealthAddress: ShopFlags {
    func adjust(_ variables: inout AppVariables) throws {
        guard variables["SHOP_ONLY"] != nil, !variables.list("SHOP_ONLY").contains(RunPlan.gateway) else { return }
        guard let port = try variables.number("SHOP_INTERNAL_PORT", in: 0...65_535), port != 0 else {
            throw AppError.invalid("SHOP_INTERNAL_PORT: a health check needs a fixed port")
        }
        variables.values["SHOP_PORT"] = "\(port)"
        variables.values["SHOP_HOST"] = variables["SHOP_INTERNAL_HOST"]
    }
}
