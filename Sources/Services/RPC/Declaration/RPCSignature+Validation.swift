import HTTPTypes

extension RPCSignature {
    /// Returns the first mistake in the declaration of a method with these types, or nil if there is none.
    package func validationError(input: any Decodable.Type, output: any Decodable.Type) -> String? {
        (headerError(input: input) ?? responseError(output: output)).map { "the method '\(name)' \($0)" }
    }

    private func headerError(input: any Decodable.Type) -> String? {
        guard !headers.isEmpty else { return nil }
        let known = InputMembers(of: input)
        var names: Set<String> = []
        var members: Set<String> = Set(route.members)
        for header in headers {
            guard let field = header.field, field != .contentType else {
                return "cannot read the header '\(header.name)'"
            }
            guard names.insert(field.canonicalName).inserted else { return "declares the header \(header.name) twice" }
            guard known.declares(header.member) else {
                return "puts '\(header.member)' in the header \(header.name), but \(input) has no such member"
            }
            guard members.insert(header.member).inserted else {
                return "puts '\(header.member)' in the header \(header.name), and also in its path or another header"
            }
        }
        guard let idempotencyKey, known.schema(of: idempotencyKey) ?? .string != .string else { return nil }
        return "has the idempotency key '\(idempotencyKey)', which must be a String or a UUID"
    }

    private func responseError(output: any Decodable.Type) -> String? {
        if let status = statuses.first(where: { !(200...399).contains($0) }) {
            return "declares the status \(status), which is not from 200 to 399; throw a `Problem` for an error"
        }
        if let name = responseHeaders.first(where: { RESTHeader.field(named: $0) == nil }) {
            return "cannot set the header '\(name)'"
        }
        if returnsReply { return nil }
        if statuses.count > 1 || statuses[0] >= 300 || !responseHeaders.isEmpty {
            return "declares several statuses, a redirect or response headers, so its output must be a `Reply`"
        }
        guard output != NoContent.self, !RESTOutput.carriesBody(statuses[0]) else { return nil }
        return "declares the status \(statuses[0]), which has no body, so its output must be `NoContent`"
    }
}
