import ApusApp
import ApusObservability
import ArgumentParser
import Foundation

/// Maps the flags and `SHOP_` variables of the shop's earlier releases to the standard variables of an `App`.
struct ShopVariables: AppExtension {
    static let standardNames: [String: String] = [
        "SHOP_HOST", "SHOP_PORT", "SHOP_DATA", "SHOP_PUBLIC_URL", "SHOP_CORS_ORIGINS", "SHOP_LOG_LEVEL", "SHOP_ZONE",
        "SHOP_ZONES", "SHOP_INTERNAL_HOST", "SHOP_FAULTS", "SHOP_MESH", "SHOP_HEAL", "SHOP_PLAYBOOKS", "SHOP_RULES",
        "SHOP_RECEIVERS", "SHOP_ENDPOINTS", "SHOP_USER", "SHOP_CACERT", "SHOP_CERT", "SHOP_KEY",
    ].reduce(into: renamed) { $0[$1] = $1.replacing("SHOP_", with: "APUS_") }
    static let instanceNames: [String] = ["SHOP_INSTANCES", "SHOP_NUMBER", "SHOP_NAME", "SHOP_INTERNAL_PORT"]
    private static let defaultDirectory: String = "shop-data"
    private static let renamed: [String: String] = servers.merging([
        "SHOP_ONLY": "APUS_COMPONENTS", "SHOP_CONSOLE": "APUS_CONSOLE_PORT",
        "SHOP_CLUSTER_CONSOLE_PORT": "APUS_CLUSTER_CONSOLE_PORT",
    ]) { $1 }
    private static let servers: [String: String] = ["SHOP_DATABASE": "DATABASE_URL", "SHOP_BROKER": "BROKER_URL"]

    func configure(_ program: inout CommandConfiguration) {
        program.version = ApusVersion.text
        program.abstract = "An order platform on Apus: seven services, a gateway and a dashboard."
        program.discussion = """
            `shop` alone starts all of it in one process, and prints how to place an order. Each flag has a variable; prefer \
            that for a URL with a password, because other users can see flags.

            Exit status: 0 on success, 64 for an invalid flag or variable, and 1 for any other error.
            """
        program.subcommands = program.subcommands.compactMap { command in
            switch command.configuration.commandName {
            case "run": Self.adding(InstanceFlags.self, DataOptions.self, ProcessFlags.self, to: command)
            case "cluster": Self.adding(ClusterDefaults.self, DataOptions.self, ProcessFlags.self, to: command)
            case "backup", "restore", "move", "reshard", "partitions", "secret":
                Self.adding(DataOptions.self, to: command)
            case "events": Self.adding(DataOptions.self, toSubcommandsOf: command)
            case "health": Self.adding(HealthAddress.self, to: command)
            case "runs": SagasCommand<DataOptions>.self
            case "clients": ClientsCommand<DataOptions>.self
            // The shop accepts no development tokens, and its manifests are in packaging/.
            case "token", "manifest": nil
            default: command
            }
        }
    }

    func configure(_ variables: inout AppVariables) throws {
        for name in try Self.ignoredNames(in: variables) {
            variables.values[name] = nil
            variables.values["\(name)_FILE"] = nil
        }
        for (own, standard) in Self.standardNames {
            guard let text = variables[own] else { continue }
            let isBare: Bool = text.hasSuffix("://") && variables[standard] ?? variables["\(standard)_FILE"] != nil
            if !isBare { variables.values[standard] = variables.values[own] }
            // A cluster sets the standard variables of its processes, which must not be overridden again.
            if Self.servers[own] == nil { variables.values[own] = nil }
        }
        if variables["APUS_DATA"] == nil { variables.values["APUS_DATA"] = Self.defaultDirectory }
        if variables["APUS_LOG_LEVEL"] == nil { variables.values["APUS_LOG_LEVEL"] = "notice" }
        variables.values["APUS_DEV_TOKENS"] = "0"
    }

    func configure(_ layout: inout DataLayout) {
        layout.terms.dataSetting = "--data"
        layout.terms.databaseSetting = "--database"
        layout.terms.keysSetting = "--keys"
        layout.terms.instanceSetting = "--number"
        layout.terms.controlPlaneSetting = "SHOP_ENDPOINTS"
        layout.terms.brokerSetting = "SHOP_BROKER"
    }

    func configure(_ data: inout DataSettings, from variables: AppVariables) throws {
        func directory(_ name: String) -> URL? {
            variables[name].map { URL(filePath: variables.values[name] ?? $0, directoryHint: .isDirectory) }
        }
        data.directory = directory("APUS_DATA") ?? data.directory
        data.keys = directory("SHOP_KEYS")
        guard try variables.flag("APUS_STATELESS") != true else { return }
        // The processes of earlier releases have their store and their events elsewhere.
        data.prefersPostgresEngines = false
        data.connections = nil
    }

    func configure(_ plan: inout RunPlan) throws {
        let variables: AppVariables = plan.variables
        guard plan.port.host.wholeMatch(of: /[^\s\/]{1,253}/) != nil else {
            throw AppError.invalid("APUS_HOST: '\(plan.port.host)' is not an address; use one such as 127.0.0.1")
        }
        let listed: String = variables.values["SHOP_REPLICAS"] ?? ""
        // The flags are joined by line breaks, because one may have spaces.
        let replicas: [Substring] = listed.split { listed.hasSuffix("\n") ? $0.isNewline : $0.isWhitespace }
        guard replicas.isEmpty || plan.runtime.data.database != nil else {
            throw AppError.invalid("SHOP_REPLICAS: a replica needs --database")
        }
        plan.runtime.data.replicas = try replicas.map { try DataLocation.address(String($0), from: "SHOP_REPLICAS") }
        plan.runtime.data.isPartitioned = try variables.flag("SHOP_PARTITIONED") == true
        // The shop's ports must open while the control plane is down, as they did in earlier releases.
        plan.runtime.reservesNames = false
        // Processes already have names in a cluster (which sets APUS_GATEWAY) and as replicas on PostgreSQL alone.
        let isNamed: Bool = variables["APUS_GATEWAY"] != nil || plan.runtime.usesPostgresEngines
        if !isNamed || Self.instanceNames.contains(where: { variables[$0] != nil }) {
            plan.runtime.instances = try InstancePlan.instances(replacing: plan.runtime)
        }
        try ShopSettings(variables).checkData(at: &plan)
    }

    func attach(to process: inout ProcessContext) async throws {
        try Self.reportDatabaseURL(process.app.variables, to: process.app.logger)
    }

    /// Returns the standard variables that do not apply. Earlier releases ignore them, so beside an existing shop they may be
    /// meant for another program.
    private static func ignoredNames(in variables: AppVariables) throws -> [String] {
        guard try variables.flag("APUS_STATELESS") != true else { return [] }
        if let own = variables["SHOP_DATABASE"] {
            let isBare: Bool = own.wholeMatch(of: /postgres(?:ql)?:\/\//) != nil
            return ["PORT", "BROKER_URL"] + (isBare ? [] : ["DATABASE_URL"])
        }
        let name: String? = ["SHOP_DATA", "APUS_DATA"].first { variables[$0] != nil }
        let directory: String = name.flatMap { variables.values[$0] } ?? defaultDirectory
        let hasFiles: Bool = Shop.components.contains {
            FileManager.default.fileExists(atPath: "\(directory)/\($0.name).db")
        }
        return ["PORT"] + (hasDatabaseURL(variables) && !hasFiles ? [] : ["BROKER_URL", "DATABASE_URL"])
    }

    /// Platforms that set `DATABASE_URL` often discard the disk, so the operator must know what stays there.
    private static func reportDatabaseURL(_ variables: AppVariables, to logger: Logger) throws {
        guard hasDatabaseURL(.current), variables["SHOP_DATABASE"] == nil, try variables.flag("APUS_STATELESS") != true
        else { return }
        if hasDatabaseURL(variables) {
            logger.notice(
                "using DATABASE_URL; the data directory still has keys and mails, unless APUS_STATELESS is set")
        } else {
            logger.warning("DATABASE_URL is ignored, because this shop began on SQLite; see `shop move`")
        }
    }

    private static func hasDatabaseURL(_ variables: AppVariables) -> Bool {
        variables["DATABASE_URL"] ?? variables["DATABASE_URL_FILE"] != nil
    }

    private static func adding<Flags: ShopFlags, Group: ParsableCommand>(_: Flags.Type, toSubcommandsOf _: Group.Type)
        -> any ParsableCommand.Type
    {
        FlaggedGroup<Group, Flags>.self
    }

    static func adding<Flags: ShopFlags>(_: Flags.Type, to command: any ParsableCommand.Type)
        -> any ParsableCommand.Type
    {
        adding(Flags.self, NoFlags.self, NoFlags.self, to: command)
    }

    private static func adding<First: ShopFlags, Second: ShopFlags, Third: ShopFlags>(
        _: First.Type, _: Second.Type, _: Third.Type, to command: any ParsableCommand.Type
    ) -> any ParsableCommand.Type {
        func wrap<Command: AsyncParsableCommand>(_: Command.Type) -> any ParsableCommand.Type {
            FlaggedCommand<Command, First, Second, Third>.self
        }
        guard let command = command as? any AsyncParsableCommand.Type else { return command }
        return wrap(command)
    }
}
