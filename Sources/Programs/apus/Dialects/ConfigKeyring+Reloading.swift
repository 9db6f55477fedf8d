import ApusConfig
import ApusCoordination
import ApusHosting
import ApusPrimitives
import Foundation

extension ConfigKeyring {
    /// Reads a key file, and returns a keyring that follows the handler's reloads.
    ///
    /// - Parameter onReload: called after a new file has been accepted, before it takes effect.
    static func reloadable(file: String, onReload: @escaping @Sendable () throws -> Void = {}) throws
        -> (keyring: ConfigKeyring, handler: ReloadHandler)
    {
        let current: Locked<ConfigKeyring> = Locked(try ConfigKeyring(file: file))
        let handler = ReloadHandler("config keys") {
            let (new, path) = (try ConfigKeyring(file: file), ConfigPath(ConfigScope(application: "apus"), "probe"))
            guard new.open(try current.withLock { $0 }.seal(Data(), path), path) != nil else {
                throw CommandError("\(file) lacks the key that encrypts now; put a new key first, and keep the old one")
            }
            try onReload()
            current.withLock { $0 = new }
        }
        let keyring = ConfigKeyring(
            seal: { plain, path in try current.withLock { $0 }.seal(plain, path) },
            open: { sealed, path in current.withLock { $0 }.open(sealed, path) })
        return (keyring, handler)
    }
}
