import ApusHTTP
import ApusPrimitives

/// The secret that a broker without a certificate requires. Only its Unix user can read it.
struct BrokerSecret {
    /// Explains why a client with this secret may not reach its broker.
    static let advice: String =
        "The broker must be running as the same Unix user, with the same HOME and XDG_STATE_HOME. Other users need "
        + "`apus broker --cert`, and a copy of that file."

    private let file: UserSecret = UserSecret(fileName: "broker.secret")

    /// Returns the secret for a server, and creates the file if it is missing.
    func forServer() throws(MessagingError) -> InstallationSecret {
        do {
            return try file.readOrCreate()
        } catch {
            throw MessagingError(
                .invalid,
                "cannot use \(file.path): \(ErrorText.reason(error)); "
                    + "set XDG_STATE_HOME to a directory of this user, or use a certificate",
                cause: error)
        }
    }

    /// Returns the TLS for a client of the broker at `address`.
    ///
    /// - Throws: `unavailable`, because the first broker of this user creates the file when it starts.
    func forClient(of address: String) throws(MessagingError) -> PeerTLS {
        do {
            return PeerTLS(to: PrivateEndpoint(.events, of: "broker"), secret: try file.read())
        } catch {
            throw MessagingError(
                .unavailable, "the broker at \(address): There is no secret in \(file.path). \(Self.advice)",
                cause: error)
        }
    }
}
