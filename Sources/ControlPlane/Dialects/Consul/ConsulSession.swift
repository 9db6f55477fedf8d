import ApusCoordination
import ApusJSON
import ApusKV
import ApusPrimitives
import Foundation

/// The owner of locks on Consul's keys.
struct ConsulSession: Codable, Sendable {
    /// What happens to the session's locked keys when it ends.
    enum Behavior: String, Codable {
        case release, delete
    }

    private static let ttlRange = Duration.seconds(10)...Duration.seconds(86_400)
    private static let defaultLockDelay = Duration.seconds(15)
    private static let longestLockDelay = Duration.seconds(60)

    let id: String
    let name: String
    let node: String
    let behavior: Behavior
    /// How long its locks stay unavailable after it ends, so that its owner can notice.
    let lockDelay: Duration
    let ttl: Duration?
    let nodeChecks: [String]
    let serviceChecks: [String]
    private var index: Int64?

    init(_ fields: LooseFields) throws {
        id = UUID().uuidString.lowercased()
        name = try fields.string("Name") ?? ""
        node = try fields.string("Node") ?? ConsulNode.agentName
        behavior = try fields.scalar("Behavior", as: "release or delete", Behavior.init(rawValue:)) ?? .release
        ttl = try fields.duration("TTL")
        if let ttl, !Self.ttlRange.contains(ttl) { throw fields.invalid("TTL", "must be from 10s to 24h") }
        var delay = fields["LockDelay"] == .null ? Self.defaultLockDelay : try fields.duration("LockDelay") ?? .zero
        // Consul takes a small number for seconds.
        if let seconds = fields["LockDelay"].integerValue, seconds < 1000 { delay = .seconds(seconds) }
        lockDelay = min(delay, Self.longestLockDelay)
        let namesChecks = fields["Checks"] != .null || fields["NodeChecks"] != .null
        nodeChecks =
            namesChecks ? try fields.strings("Checks") + fields.strings("NodeChecks") : [ConsulNode.agentCheckID]
        serviceChecks = try fields.objects("ServiceChecks").map { try $0.required("ID") }
        guard nodeChecks.count + serviceChecks.count <= Registration.maximumChecks else {
            throw Problem.badRequest("A session has at most \(Registration.maximumChecks) checks.")
        }
    }

    init?(stored kv: KeyValue) {
        guard let session = try? JSONDecoder().decode(Self.self, from: Data(kv.value.array)), session.key == kv.key
        else { return nil }
        self = session
        index = kv.modRevision.rawValue
    }

    var key: Bytes { ConsulKeys.sessions + Bytes(id) }
    var liveKey: Bytes { ConsulKeys.liveSessions + Bytes(id) }

    /// Returns the reason why its node or checks invalidate the session, if they do.
    func ailment(in table: CatalogTable) -> String? {
        if node != ConsulNode.agentName && table.consulNode(named: node) == nil {
            return "The node \"\(node)\" is not registered."
        }
        for id in nodeChecks + serviceChecks where id != ConsulNode.agentCheckID {
            guard let check = table.consulOwners(ofCheck: id, node: node).first?[check: id] else {
                return "The check \"\(id)\" is not registered."
            }
            if check.status == .critical { return "The check \"\(id)\" is critical." }
        }
        return nil
    }

    var json: JSONValue {
        [
            "ID": .string(id), "Name": .string(name), "Node": .string(node), "Behavior": .string(behavior.rawValue),
            "LockDelay": .int(lockDelay.nanoseconds), "TTL": .string(ttl.map { "\($0.leaseSeconds)s" } ?? ""),
            "NodeChecks": .strings(nodeChecks), "ServiceChecks": .array(serviceChecks.map { ["ID": .string($0)] }),
            "CreateIndex": .int(index ?? 0), "ModifyIndex": .int(index ?? 0),
        ]
    }
}
