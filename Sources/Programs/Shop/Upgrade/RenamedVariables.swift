import ApusApp

/// The variables that releases up to 0.3.0 had in place of those of any `App`.
enum RenamedVariables {
    /// The replacement of each variable, by its name without `SHOP_`.
    private static let replacements: [String: String] = [
        "BROKER": "BROKER_URL", "CACERT": "APUS_CACERT", "CERT": "APUS_CERT",
        "CLUSTER_CONSOLE_PORT": "APUS_CLUSTER_CONSOLE_PORT", "CONSOLE": "APUS_CONSOLE_PORT",
        "CORS_ORIGINS": "APUS_CORS_ORIGINS", "DATA": "APUS_DATA", "DATABASE": "DATABASE_URL",
        "ENDPOINTS": "APUS_ENDPOINTS", "FAULTS": "APUS_FAULTS", "HEAL": "APUS_HEAL", "HOST": "APUS_HOST",
        "INTERNAL_HOST": "APUS_INTERNAL_HOST", "KEY": "APUS_KEY", "LOG_LEVEL": "APUS_LOG_LEVEL",
        "MAIL_FROM": "MAIL_FROM", "MESH": "APUS_MESH", "ONLY": "APUS_COMPONENTS", "PLAYBOOKS": "APUS_PLAYBOOKS",
        "PORT": "APUS_PORT", "PUBLIC_URL": "APUS_PUBLIC_URL", "RECEIVERS": "APUS_RECEIVERS", "RULES": "APUS_RULES",
        "SMTP": "SMTP_URL", "USER": "APUS_USER", "ZONE": "APUS_ZONE", "ZONES": "APUS_ZONES",
    ]

    /// Throws one `AppError.invalid` that names all which are set. Ignoring one could start an empty or unprotected shop.
    static func reject(in variables: AppVariables) throws {
        var steps: [String] = []
        for (name, replacement) in replacements {
            let old: String = "SHOP_\(name)"
            if variables[old] != nil { steps.append("\(old) to \(replacement)") }
            guard variables["\(old)_FILE"] != nil else { continue }
            // Only a URL, which may have a password, can be read from a file.
            let hasFile: Bool = ["DATABASE_URL", "BROKER_URL", "SMTP_URL"].contains(replacement)
            steps.append("\(old)_FILE to \(replacement)\(hasFile ? "_FILE" : " (with the value itself)")")
        }
        guard !steps.isEmpty else { return }
        throw AppError.invalid(
            "the shop now reads the variables of any application; rename \(steps.sorted().joined(separator: ", "))")
    }
}
