/// The outline of an application, which `describe` prints as JSON for `apus dev`, and from which manifests are made.
package struct AppDescription: Codable, Equatable, Sendable {
    package struct Component: Codable, Equatable, Sendable {
        /// Lowercase letters and digits, beginning with a letter.
        package var name: String
        /// The exposed methods in the order of their declaration, then the public routes.
        package var routes: [Route]
        /// True for a component with a partition key, and otherwise nil.
        package var isPartitioned: Bool?
        /// Nil for a component without secrets.
        package var secrets: [Secret]?
        /// Nil for a component without variables.
        package var variables: [Variable]?
    }

    package struct Variable: Codable, Equatable, Sendable {
        package var name: String
        /// The accepted values in words.
        package var form: String
        /// Nil for a required variable, and empty for one that may have no value.
        package var defaultValue: String?
        package var description: String?

        init(_ variable: any AnyVariable) {
            name = variable.name
            form = variable.form
            defaultValue = variable.defaultText
            description = variable.description.isEmpty ? nil : variable.description
        }
    }

    package struct Route: Codable, Equatable, Sendable {
        package var method: String
        /// A Hummingbird pattern, such as `/bookings/{id}` or `/files/**`.
        package var path: String
        package var needsToken: Bool
        package var scope: String?
        /// The audience as the contract has it, unless `needsToken` and `scope` say all about it.
        package var audience: String?
        /// True for a method with the header `Idempotency-Key`, and otherwise nil.
        package var takesIdempotencyKey: Bool?
        /// The percent-encoded path and query of a valid request, if the component declares an example.
        package var exampleTarget: String?
        /// The header lines of that request; nil if it has none.
        package var exampleHeaders: [String]?
        /// The JSON body of that request.
        package var exampleBody: String?
    }

    /// Lowercase letters and digits, beginning with a letter. The executable may have another name.
    package var name: String
    package var components: [Component]
    /// True if `App.login` is not empty, and otherwise nil.
    package var hasLogin: Bool?

    /// The smallest groups that can run in separate processes. The partitioned components are one, under the application's name.
    package var processGroups: [(name: String, components: [Component])] {
        let partitioned = components.filter { $0.isPartitioned == true }
        var groups = components.filter { $0.isPartitioned != true }.map { (name: $0.name, components: [$0]) }
        if !partitioned.isEmpty { groups.append((name, partitioned)) }
        return groups
    }
}
