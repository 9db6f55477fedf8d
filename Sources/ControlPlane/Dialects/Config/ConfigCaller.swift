import ApusConfig
import ApusCoordination
import ApusHosting
import ApusJSON
import Foundation
import HTTPTypes
import Hummingbird
import NIOCore

/// A client of the config center: its permissions, and the audience that selects its staged rollouts.
struct ConfigCaller: Sendable {
    var access: ConfigAccess
    var audience: ConfigAudience

    /// - Throws: `Problem` 422 for a binary file, which these clients would take for an empty one.
    func file(_ path: ConfigPath) throws -> ConfigFile? {
        let file: ConfigFile? = try access.file(path, for: audience)
        guard file?.isBinary == true else { return file }
        throw Problem.unprocessable("\(path) is not text; only the routes of Spring Cloud Config serve it.")
    }
}

extension ConfigCaller {
    /// Reads the headers that all HTTP APIs accept: a token, `Apus-Instance` and `Apus-Tags`. The optional parameters
    /// pass an API's own equivalents.
    ///
    /// - Throws: `ConfigError` if `gate` does not admit the caller, or `Problem` 401 for a wrong `signature`.
    init(
        _ request: Request, _ context: ServiceContext, of gate: ConfigGate, token: String? = nil,
        signature: ApolloSignature? = nil, instance: String? = nil, tags: String? = nil
    ) throws {
        let address = context.remoteAddress?.ipAddress
        access =
            try signature.map(gate.access(signedWith:))
            ?? gate.access(token: token ?? request.configToken, name: address ?? "anonymous")
        audience = ConfigAudience(
            instance: request.field("Apus-Instance") ?? instance ?? address,
            tags: Set([request.field("Apus-Tags"), tags].flatMap { $0?.commaSeparated ?? [] }))
    }
}

extension Request {
    /// A header by its name; nil if it is absent or empty.
    func field(_ name: String) -> String? {
        HTTPField.Name(name).flatMap { headers[$0] }?.unlessEmpty
    }

    fileprivate var configToken: String? { field("X-Config-Token") ?? registryToken }
}

extension String {
    var unlessEmpty: String? { isEmpty ? nil : self }

    var commaSeparated: [String] {
        split(separator: ",").compactMap { $0.trimmingCharacters(in: .whitespaces).unlessEmpty }
    }
}
