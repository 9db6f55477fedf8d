import ApusCoordination
import ApusHTTP
import ApusPrimitives
import NIOCore

/// Decides which `ServiceHost` in a process may use the environment variables `PORT` and `APUS_INSTANCE`. Only one host
/// gets the port, and only one host per service gets the instance ID. Each host has its own `HostClaim`.
final class HostClaim: Sendable {
    private struct Entry {
        let token: ULID
        let service: String
        let id: String
        /// The host's HTTP port and RPC port. An element is nil if that port is unset or comes from the `PORT`
        /// variable.
        let ownPorts: [Int?]
        let processPort: Int?
    }

    /// All hosts in this process. If several want the port in the environment variable `PORT`, the first one gets it.
    private static let entries: Locked<[Entry]> = Locked([])

    let id: String
    private let token: ULID

    init(service: String, id: String?, settings: HostSettings) {
        let token: ULID = ULID.fresh()
        let given: String? = id ?? settings.configCenter?.instance
        let variables: ProcessVariables = settings.processVariables
        // `variables.instance` comes from `APUS_INSTANCE`, and another machine may use the same value. To keep the ID
        // unique, append the host's address, unless that is a loopback or wildcard address.
        let address: String = settings.advertisedHost ?? settings.host
        let isLocal: Bool = SocketAddress.isLoopback(address) || ["0.0.0.0", "::"].contains(address)
        let instance: String? = variables.instance.map { isLocal ? $0 : "\($0)-\(address.replacing(":", with: "."))" }
        self.token = token
        self.id = Self.entries.withLock { entries in
            let isTaken: Bool = entries.contains { $0.service == service && $0.id == instance }
            let entry: Entry = Entry(
                token: token, service: service,
                id: given ?? (isTaken ? nil : instance) ?? "\(service)-\(token)",
                ownPorts: [variables.providesPort ? nil : settings.port, settings.rpcPort],
                processPort: variables.providesPort ? settings.port : nil)
            entries.append(entry)
            return entry.id
        }
    }

    deinit {
        Self.entries.withLock { [token] entries in entries.removeAll { $0.token == token } }
    }

    /// Gives this host priority for the port in the `PORT` environment variable, ahead of hosts created earlier.
    func takePrecedence() {
        Self.entries.withLock { entries in
            entries = entries.filter { $0.token == token } + entries.filter { $0.token != token }
        }
    }

    /// Returns the settings to listen with. If several hosts in this process take their port from the `PORT` variable,
    /// only the first gets that port. None gets it if some host was explicitly configured with the same port. A host
    /// that does not get the port listens on port 0, which selects any free port.
    func resolvingPort(of settings: HostSettings) -> HostSettings {
        guard settings.processVariables.providesPort else { return settings }
        let isOwner: Bool = Self.entries.withLock { entries in
            entries.first { $0.processPort == settings.port }?.token == token
                && !entries.contains { $0.ownPorts.contains(settings.port) }
        }
        var resolved: HostSettings = settings
        if !isOwner { resolved.port = 0 }
        return resolved
    }
}
