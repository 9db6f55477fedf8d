import ApusHTTP
import NIOCore

extension RequestHead {
    /// The `Upgrade` protocols that are never forwarded. After a switch to one of them, the client could send further
    /// HTTP requests through the tunnel, and the gateway would not apply its access rules to them.
    private static let declinedProtocols: Set<Substring> = ["h2", "h2c", "http", "tls"]

    /// Whether the client offers to switch to another protocol. The value is stored in `wantsWebSocket`. Despite that
    /// flag's name, the gateway also sets it for protocols other than WebSocket.
    var wantsUpgrade: Bool {
        get { wantsWebSocket }
        set { wantsWebSocket = newValue }
    }

    /// The protocols in the client's `Upgrade` header that are forwarded to the service.
    var upgradeOffers: [String] {
        upgradeProtocols.filter { offer in
            offer.utf8.allSatisfy { ASCII.isToken($0) || $0 == ASCII.slash }
                && !Self.declinedProtocols.contains(offer.lowercased().prefix { $0 != "/" })
        }
    }

    mutating func noteUpgrade() {
        guard fields.contains(where: { $0.kind == .upgrade }), !isHTTP10, method != .connect else { return }
        // `Upgrade` counts only together with `Connection: upgrade` (RFC 9110, 7.8).
        wantsUpgrade = elements(of: .connection).contains { $0.lowercased() == "upgrade" } && !upgradeOffers.isEmpty
    }

    func acceptsSwitch(by response: ResponseHead) -> Bool {
        let offers = upgradeOffers.map { $0.lowercased() }
        return wantsUpgrade && response.upgradeProtocols.allSatisfy { offers.contains($0.lowercased()) }
    }
}

extension MessageHead {
    /// The protocols in `Upgrade`. `websocket` is put in lower case, since some peers accept no other spelling.
    var upgradeProtocols: [String] { elements(of: .upgrade).map { $0.lowercased() == "websocket" ? "websocket" : $0 } }

    fileprivate func elements(of kind: FieldKind) -> [String] {
        bytes.withUnsafeReadableBytes { bytes in
            var found: [String] = []
            for field in fields where field.kind == kind {
                bytes[field.value].forEachListElement { found.append($0.text) }
            }
            return found
        }
    }
}

extension HeadWriter {
    mutating func writeUpgrade(to protocols: [String]) {
        writeLine("connection: upgrade\r\nupgrade: ", protocols.joined(separator: ", "))
    }
}
