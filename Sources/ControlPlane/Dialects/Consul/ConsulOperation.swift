import ApusJSON
import ApusKV
import ApusPrimitives
import Foundation

/// One step of a transaction on Consul's keys. A plain write is a transaction of one.
struct ConsulOperation: Sendable {
    enum Verb: String, CaseIterable {
        case set, cas, lock, unlock, get, delete
        case getOrEmpty = "get-or-empty"
        case getTree = "get-tree"
        case deleteTree = "delete-tree"
        case deleteCAS = "delete-cas"
        case checkIndex = "check-index"
        case checkSession = "check-session"
        case checkNotExists = "check-not-exists"
    }

    var verb: Verb
    var key: Bytes
    var value = Bytes.empty
    var flags: UInt64 = 0
    var index: Int64 = 0
    var session = ""

    var reads: [KeyRange] {
        let entry = ConsulKeys.entries + key
        switch verb {
        case .deleteTree: return []
        case .getTree: return [.prefix(entry), .key(ConsulKeys.entryDeleted)]
        case .lock: return [.key(entry), .key(ConsulKeys.delays + key), .key(ConsulKeys.liveSessions + Bytes(session))]
        default: return [.key(entry)]
        }
    }

    func validate() throws {
        if key.isEmpty && verb != .getTree && verb != .deleteTree { throw Problem.badRequest("The key is missing.") }
        guard value.count <= ConsulEntry.maximumValueBytes else {
            throw Problem(
                status: 413, detail: "The value of \"\(key)\" has more than \(ConsulEntry.maximumValueBytes) bytes.")
        }
    }
}

extension ConsulOperation {
    /// Reads an element of the body of `/v1/txn`.
    init(_ element: LooseFields) throws {
        if let other = ["Node", "Service", "Check"].first(where: element.has) {
            throw Problem.notSupported("A \(other) operation in a transaction")
        }
        let fields = try element.object("KV")
        guard let verb = Verb(rawValue: try fields.required("Verb")) else {
            throw fields.invalid("Verb", "must be one of " + Verb.allCases.map(\.rawValue).joined(separator: ", "))
        }
        self.init(
            verb: verb, key: Bytes(try fields.string("Key") ?? ""),
            value: Bytes(try fields.scalar("Value", as: "Base64") { Data(base64Encoded: $0) } ?? Data()),
            flags: UInt64(try fields.integer("Flags", in: 0 ... .max) ?? 0),
            index: Int64(try fields.integer("Index", in: 0 ... .max) ?? 0), session: try fields.string("Session") ?? "")
    }
}
