import ApusCoordination

/// Maps the files of a Spring Cloud Config repository to the paths at which `ConfigImport` stored them.
///
/// `kiosk-mysql.yml` is both a profile of `kiosk` and the base file of `kiosk-mysql`; only a request decides which.
struct SpringDirectory {
    /// The number of hyphens, from the end of a name, at which the import may have split off a profile.
    private static let maxSplits: Int = 8

    let namespace: String

    /// Returns the paths at which a file of the repository can be stored.
    func paths(of file: String) -> [ConfigPath] {
        let names: [String] = file.split(separator: "/", maxSplits: 2).map(String.init)
        guard let name = names.last else { return [] }
        if names.count == 3 { return [path(names[0], names[1], name)] }
        let directory: String? = names.count == 2 ? names[0] : nil
        guard ConfigFormat(fileName: name) != .text else {
            return [path(directory ?? ConfigScope.sharedApplication, ConfigScope.standard, name)]
        }
        let (stem, suffix): (String, String) = Self.split(name)
        return scopes(ofStem: stem).map { scope in
            let application: String = directory ?? scope.application
            let stem: String = directory == nil ? ConfigScope.sharedApplication : scope.application
            return path(application, scope.environment, stem + suffix)
        }
    }

    /// Returns the ways to read a name like `order-service-prod` as an application and an environment.
    func scopes(ofStem stem: String) -> [ConfigScope] {
        let hyphens: [String.Index] = stem.indices.filter { stem[$0] == "-" }.suffix(Self.maxSplits)
        let splits: [ConfigScope] = hyphens.map {
            ConfigScope(
                namespace: namespace, application: String(stem[..<$0]), environment: String(stem[$0...].dropFirst()))
        }
        return [ConfigScope(namespace: namespace, application: stem)]
            + splits.filter { $0.environment != ConfigScope.standard }
    }

    static func split(_ file: String) -> (stem: String, suffix: String) {
        guard let dot = file.lastIndex(of: "."), !file[dot...].contains("/") else { return (file, "") }
        return (String(file[..<dot]), String(file[dot...]))
    }

    private func path(_ application: String, _ environment: String, _ name: String) -> ConfigPath {
        ConfigPath(ConfigScope(namespace: namespace, application: application, environment: environment), name)
    }
}
