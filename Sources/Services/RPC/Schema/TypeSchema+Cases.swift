import Foundation

extension TypeSchema {
    /// Runs `decode`. If it fails on an invalid enum value, the `Problem` that is thrown lists the valid values.
    package static func listingCases<Value: Decodable>(_ decode: () throws -> Value) throws -> Value {
        do {
            return try decode()
        } catch var problem as Problem where problem.detail?.contains("Cannot initialize") == true {
            // The error names the invalid field, such as "items[0].size", but not its enum type. To find the enum's
            // cases, follow that path through the schema of `Value`, one key at a time.
            let field: String = problem.extensions["field"]?.stringValue ?? ""
            var outer: [Structure] = []
            var schema: TypeSchema? = TypeSchema.withAllCases(Value.self)
            for key in field.split(whereSeparator: { ".[]".contains($0) }) {
                // An enum has no members, so ignore any rest of the path.
                if case .enumeration? = schema { break }
                if case .reference(let name)? = schema, let index = outer.lastIndex(where: { $0.name == name }) {
                    schema = .structure(outer[index])
                    outer.removeSubrange(index...)
                }
                if case .structure(let structure)? = schema { outer.append(structure) }
                schema =
                    if case .array(let item)? = schema { item.nonNull } else {
                        RESTValue.member(String(key), of: schema)
                    }
            }
            guard case .enumeration(let found)? = schema, !found.cases.isEmpty else { throw problem }
            let subject: String = field.isEmpty ? "The body" : "\"\(field)\""
            problem.detail = "\(subject) must be one of: \(found.cases.joined(separator: ", "))."
            throw problem
        }
    }
}
