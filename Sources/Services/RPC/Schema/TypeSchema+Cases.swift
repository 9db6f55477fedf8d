import Foundation

extension TypeSchema {
    /// Returns what `decode` returns. If that fails for a value which an enum does not have, its `Problem` lists the valid ones.
    package static func listingCases<Value: Decodable>(_ decode: () throws -> Value) throws -> Value {
        do {
            return try decode()
        } catch var problem as Problem where problem.detail?.contains("Cannot initialize") == true {
            // The standard library's error does not have the type, so the path of the field leads to it.
            let field: String = problem.extensions["field"]?.stringValue ?? ""
            var outer: [String: TypeSchema] = [:]
            var schema: TypeSchema? = TypeSchema.withAllCases(Value.self)
            for key in field.split(whereSeparator: { ".[]".contains($0) }) {
                // The name of a value may look like a path, as `params[0]` does.
                if case .enumeration? = schema { break }
                if case .reference(let name)? = schema { schema = outer[name] }
                if case .structure(let structure)? = schema { outer[structure.name] = schema }
                schema = if case .array(let item)? = schema { item } else { RESTValue.member(String(key), of: schema) }
            }
            guard case .enumeration(let found)? = schema, !found.cases.isEmpty else { throw problem }
            let subject: String = field.isEmpty ? "The body" : "\"\(field)\""
            problem.detail = "\(subject) must be one of: \(found.cases.joined(separator: ", "))."
            throw problem
        }
    }
}
