import ApusText

/// The stored ID of a saga with a partition key, which is `/KEY/NAME/ID`. No other saga's ID begins with a slash.
enum KeyedSagaID {
    private static let maxIDBytes: Int = 255

    /// Returns `NAME/ID`, or throws `Problem` 400 for an invalid ID.
    static func plain(_ id: String, of name: String) throws -> String {
        guard (1...maxIDBytes).contains(id.utf8.count),
            !id.unicodeScalars.contains(where: { $0.value < 0x20 || (0x7F...0x9F).contains($0.value) })
        else {
            throw Problem.badRequest("The ID must have 1 to \(maxIDBytes) bytes, and no control characters.")
        }
        return "\(name)/\(id)"
    }

    static func make(_ id: String, key: String) -> String {
        "/\(key.utf8.allSatisfy(isLetterOrDigit) ? key : URLCoding.escape(key))/\(id)"
    }

    /// Returns the ID with which a saga named `name` was started.
    static func id(in stored: String, of name: String) -> String {
        let slash = UInt8(ascii: "/")
        var rest: Substring.UTF8View = stored[...].utf8
        if rest.first == slash { rest = rest.dropFirst().drop { $0 != slash }.dropFirst() }
        return String(decoding: rest.dropFirst(name.utf8.count + 1), as: UTF8.self)
    }

    static func key(of id: String) -> String? {
        let slash = UInt8(ascii: "/")
        guard id.utf8.first == slash else { return nil }
        let escaped: Substring.UTF8View = id[...].utf8.dropFirst().prefix { $0 != slash }
        if escaped.allSatisfy(isLetterOrDigit) { return String(decoding: escaped, as: UTF8.self) }
        return URLCoding.decodeField(Array(escaped))
    }

    /// Most keys have only such bytes, and need none of Foundation's slow conversions.
    private static func isLetterOrDigit(_ byte: UInt8) -> Bool {
        (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(byte)
            || (UInt8(ascii: "a")...UInt8(ascii: "z")).contains(byte | 0x20)
    }
}

/// A call of a step, with the partition key with which its barrier moves.
struct KeyedCall<Input: Sendable>: Sendable {
    let branch: BranchCall
    let history: BranchHistory?
    let key: String?
    let input: Input
}

extension SQLConnection {
    /// Passes calls of different branches through their barriers.
    ///
    /// - Parameter run: does the work of the calls at these indices, and returns for each whether it has succeeded.
    func barrier<Input>(each calls: [KeyedCall<Input>], run: ([Int]) throws -> [Bool]) throws -> [BarrierOutcome] {
        var branches: [BranchCall] = calls.map { $0.branch }
        var keyed: [(plain: BranchCall, id: String, key: String?)] = []
        for (index, call) in calls.enumerated() {
            guard let key = call.key, (try? call.branch.validate()) != nil else { continue }
            // The steps of one saga can have different keys.
            branches[index].transactionID = try Fingerprint.of([key, call.branch.transactionID])
            // The action for a key that cannot be stored is rejected, and its compensation must still succeed.
            keyed.append((call.branch, branches[index].transactionID, key.utf8.contains(0) ? nil : key))
        }
        // A row from before the declaration is in every partition, so it must not change.
        try execute(each: keyed) {
            """
            INSERT INTO apus_barrier (gid, branch_id, first_op, last_op, at_ms, partition_key)
            SELECT CAST(\($0.id) AS TEXT), branch_id, first_op, last_op, at_ms, CAST(\($0.key) AS TEXT)
            FROM apus_barrier WHERE gid = \($0.plain.transactionID) AND branch_id = \($0.plain.branch) ON CONFLICT DO NOTHING
            """
        }
        var isDone: [Bool] = calls.map { _ in false }
        let outcomes: [BarrierOutcome] = try barrier(each: branches) { index, age in
            try calls[index].barrierState(rowAge: age, in: self)
        } prepare: { due in
            for (index, result) in zip(due, try run(due)) { isDone[index] = result }
        } accept: {
            isDone[$0]
        }
        try execute(each: keyed) {
            "UPDATE apus_barrier SET partition_key = \($0.key) WHERE gid = \($0.id) AND partition_key IS NULL"
        }
        return outcomes
    }
}
