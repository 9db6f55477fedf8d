import ApusConfig
import ApusControlPlane
import ApusCoordination
import ApusStorage
import Foundation

/// The file of `--config-key-file` as a part of a member's installation.
///
/// Its mark is an empty text encrypted with the first key, so keys can be rotated: any key in the file may open it.
struct ConfigKeyPart {
    private static let name = "config-key"
    private static let probePath = ConfigPath(ConfigScope(application: "apus"), name)

    private let file: String
    private let installation: Installation

    init?(_ options: ServerOptions) {
        guard let file = options.dialects?.keyFile else { return nil }
        self.file = file
        installation = DataFolder(path: options.member.dataFolder).installation(wayOut: .withoutPart)
    }

    /// Rejects a file without the key that encrypted at the last start.
    func check() throws {
        guard let recorded = try installation.read()?.entries[Self.name]?.identity else { return }
        let mark = (try? ConfigKeyring(file: file)).map { keyring in
            let opens = Data(base64Encoded: recorded).flatMap { keyring.open($0, Self.probePath) } != nil
            return Installation.Mark(identity: opens ? recorded : "")
        }
        try installation.check([.inspected(Self.name, at: file, mark: mark)])
    }

    func record() throws {
        let probe = try ConfigKeyring(file: file).seal(Data(), Self.probePath).base64EncodedString()
        try installation.add([.inspected(Self.name, at: file, mark: Installation.Mark(identity: probe))])
    }
}
