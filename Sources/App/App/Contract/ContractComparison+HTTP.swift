extension ContractComparison {
    mutating func compareIdempotencyKeys(_ before: AppContract.Method, _ after: AppContract.Method) {
        guard before.idempotencyKey != after.idempotencyKey else { return }
        if let key = before.idempotencyKey {
            reject(
                "Existing callers repeat `\(before.name)` with the idempotency key `\(key)`, and expect one effect. Keep it."
            )
        } else {
            allow("`\(before.name)` now has an idempotency key. Older replicas do not recognize a repeated one.")
        }
    }

    mutating func compareStatusesAndHeaders(_ before: AppContract.Method, _ after: AppContract.Method) {
        guard before.route != nil, after.route != nil else { return }
        // Without a declared status, only another type of response can change it, and that has its own verdict.
        if before.statuses != nil || after.statuses != nil {
            compareStatuses(
                of: before.name, before.statuses ?? [before.usualStatus], after.statuses ?? [after.usualStatus])
        }
        compareRequestHeaders(before, after)
        func missing(_ names: [String]?, from others: [String]?) -> [String] {
            (names ?? []).filter { name in !(others ?? []).contains { $0.lowercased() == name.lowercased() } }
        }
        for name in missing(before.responseHeaders, from: after.responseHeaders) {
            reject("Existing clients may read the header `\(name)` in the response of `\(before.name)`. Keep it.")
        }
        for name in missing(after.responseHeaders, from: before.responseHeaders) {
            allow("The response of `\(before.name)` may now have the header `\(name)`.")
        }
    }

    private mutating func compareStatuses(of method: String, _ before: [Int], _ after: [Int]) {
        guard before != after else { return }
        if let added = after.first(where: { !before.contains($0) }) {
            reject("Existing clients do not expect the status \(added) from `\(method)`. Check that they accept it.")
        } else {
            allow("The statuses of `\(method)` changed from \(before) to \(after), which existing clients know.")
        }
    }

    /// The comparison of the types decides on a member that is new or gone.
    private mutating func compareRequestHeaders(_ before: AppContract.Method, _ after: AppContract.Method) {
        let earlier: [String: String] = before.headers ?? [:]
        let current: [String: String] = after.headers ?? [:]
        func place(_ header: String?) -> String { header.map { "the header `\($0)`" } ?? "the query or the body" }
        for member in Set(earlier.keys).union(current.keys).sorted()
        where earlier[member]?.lowercased() != current[member]?.lowercased() {
            let isKept: Bool =
                old.types[named: before.request]?.fields?[named: member] != nil
                && new.types[named: after.request]?.fields?[named: member] != nil
            guard isKept else { continue }
            reject(
                "Existing clients send `\(member)` to `\(before.name)` in \(place(earlier[member])), not in "
                    + "\(place(current[member])). Keep it there.")
        }
    }
}
