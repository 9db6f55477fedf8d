import ApusIdentity
import ArgumentParser
import Foundation

struct MeshProofOptions: ParsableArguments {
    @Option(help: "host:port or unix:path. (default: APUS_MESH_AUTHORITY, or \(IdentitySettings.defaultAuthority))")
    var authority: String?
    @Option(help: "A file with a join token. (default: APUS_MESH_TOKEN)") var tokenFile: String?
    @Option(help: "The directory that keeps the certificate for a restart. (default: APUS_MESH_DIR)") var dir: String?

    /// The environment, with the flags overriding their variables.
    var environment: [String: String] {
        var all = ProcessInfo.processInfo.environment
        if tokenFile != nil {
            all["APUS_MESH_TOKEN"] = nil
            all["APUS_MESH_SERVICE_ACCOUNT_FILE"] = nil
        }
        for case (let name, let value?) in ["AUTHORITY": authority, "TOKEN_FILE": tokenFile, "DIR": dir] {
            all["APUS_MESH_\(name)"] = value
        }
        return all
    }

    /// Whether a flag or a proof is given. The address of the authority alone may be set for a whole machine.
    var joinsMesh: Bool {
        let all: [String: String] = environment
        return authority != nil || all["APUS_MESH_AUTHORITY"]?.hasPrefix("unix:") == true
            || ["TOKEN", "TOKEN_FILE", "SERVICE_ACCOUNT_FILE", "DIR"].contains {
                all["APUS_MESH_\($0)"]?.isEmpty == false
            }
    }
}
