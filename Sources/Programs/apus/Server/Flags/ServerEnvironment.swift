import ApusPrimitives

/// Settings from the environment: ETCD_ and the name of the flag in capitals. Flags take precedence.
enum ServerEnvironment {
    /// Adds the environment's values to `given`, and returns warnings for the log.
    static func add(_ environment: [String: String], to given: inout GivenValues) -> [String] {
        let environment = ServiceLinks.removed(from: environment)
        var remarks: [String] = []
        var used: Set<String> = ["ETCD_CONFIG_FILE"]
        for flag in ServerFlag.all {
            for name in [flag.name] + flag.aliases {
                let variable = ServerFlag.variable(name)
                used.insert(variable)
                guard let text = environment[variable], !text.isEmpty else { continue }
                if let first = given[flag.name] {
                    remarks.append("\(variable) has no effect: \(first.source) is set too")
                } else {
                    given.set(flag, text, from: variable)
                }
            }
        }
        for name in environment.keys.sorted() where name.hasPrefix("ETCD_") && !used.contains(name) {
            // This is only a warning, because container images set variables such as ETCD_VERSION.
            remarks.append("\(name) is set in the environment, but is not a flag")
        }
        return remarks
    }
}
