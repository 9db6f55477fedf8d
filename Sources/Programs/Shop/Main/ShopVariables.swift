import ApusApp
import ApusObservability
import ArgumentParser
import Foundation

/// Adds the flags, the defaults and the `SHOP_` variables of the shop to the command line of an `App`.
struct ShopVariables: AppExtension {
    func configure(_ program: inout CommandConfiguration) {
        program.version = ApusVersion.text
        program.abstract = "An order platform on Apus: seven services and a dashboard."
        program.discussion = """
            `shop` alone starts all of it in one process, and prints how to place an order. Each flag has a variable; prefer \
            that for a URL with a password, because other users can see flags.

            Exit status: 0 on success, 64 for an invalid flag or variable, and 1 for any other error.
            """
        program.subcommands = program.subcommands.compactMap { command in
            switch command.configuration.commandName {
            case "run": command.adding(InstanceFlags.self, DataOptions.self, ProcessFlags.self)
            case "cluster": command.adding(ClusterDefaults.self, DataOptions.self, ProcessFlags.self)
            case "backup", "restore", "move", "reshard", "partitions", "secret": command.adding(DataOptions.self)
            case "events", "runs", "clients": command.addingToSubcommands(DataOptions.self)
            case "health": command.adding(HealthAddress.self)
            // The shop accepts no development tokens, and its manifests are in packaging/.
            case "token", "manifest": nil
            default: command
            }
        }
    }

    func configure(_ variables: inout AppVariables) throws {
        try RenamedVariables.reject(in: variables)
        if variables["APUS_DATA"] == nil { variables.values["APUS_DATA"] = "shop-data" }
        if variables["APUS_LOG_LEVEL"] == nil { variables.values["APUS_LOG_LEVEL"] = "notice" }
        variables.values["APUS_DEV_TOKENS"] = "0"
        // One public port can serve neither the components of other processes, nor several instances of one.
        let isSpread: Bool = variables["APUS_COMPONENTS"] != nil || variables["SHOP_INSTANCES"] != nil
        if isSpread, variables["APUS_GATEWAY"] == nil { variables.values["APUS_GATEWAY"] = "1" }
        if variables["MAIL_FROM"] == nil { variables.values["MAIL_FROM"] = MailSettings.defaultSender }
        // Without a server, mails become files. The log must not get their addresses and links.
        if variables["APUS_DEV_MAIL"] == nil, try !variables.isStateless { variables.values["APUS_DEV_MAIL"] = "quiet" }
    }

    func configure(_ layout: inout DataLayout) {
        layout.terms.dataSetting = "--data"
        layout.terms.databaseSetting = "--database"
        layout.terms.keysSetting = "--keys"
        layout.terms.instanceSetting = "--number"
    }

    func configure(_ data: inout DataSettings, from variables: AppVariables) throws {
        func directory(_ name: String) -> URL? {
            variables[name].map { URL(filePath: variables.values[name] ?? $0, directoryHint: .isDirectory) }
        }
        data.directory = directory("APUS_DATA") ?? data.directory
        data.keys = directory("SHOP_KEYS")
        guard try !variables.isStateless else { return }
        // A shop with a disk keeps its keys, its store and its events there, and only its databases on PostgreSQL.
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
        // The shop's ports must open while the control plane is down.
        plan.runtime.reservesNames = false
        // Processes already have names in a cluster (which sets APUS_GATEWAY) and as replicas on PostgreSQL alone.
        let isNamed: Bool = try AppVariables.current.flag("APUS_GATEWAY") == true || plan.runtime.usesPostgresEngines
        if !isNamed || InstancePlan.variableNames.contains(where: { variables[$0] != nil }) {
            plan.runtime.instances = try InstancePlan.instances(replacing: plan.runtime)
        }
        let names: [String] = ShopPart.partitioned.map(\.rawValue)
        let count: Int = plan.runtime.instances.count { names.contains($0.component) }
        guard count == 0 || count == names.count else {
            throw AppError.invalid("APUS_COMPONENTS: a process runs all or none of \(names.joined(separator: ","))")
        }
        try ShopSettings(variables).checkSite(in: &plan.layout)
    }
}
