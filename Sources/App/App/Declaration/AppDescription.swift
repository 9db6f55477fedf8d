/// The outline of an application, which `describe` prints as JSON for `apus dev`, and from which manifests are made.
package struct AppDescription: Codable, Equatable, Sendable {
    package struct Component: Codable, Equatable, Sendable {
        /// Lowercase letters and digits, beginning with a letter.
        package var name: String
        /// The exposed methods in the order of their declaration, then the public routes.
        package var routes: [Route]
    }

    package struct Route: Codable, Equatable, Sendable {
        /// The HTTP method.
        package var method: String
        /// A Hummingbird pattern, such as `/bookings/{id}` or `/files/**`.
        package var path: String
        package var needsToken: Bool
        /// The scope that the token must have.
        package var scope: String?
        /// The percent-encoded path and query of a valid request, if the component declares an example.
        package var exampleTarget: String?
        /// The JSON body of that request.
        package var exampleBody: String?
    }

    /// Lowercase letters and digits, beginning with a letter. The executable may have another name.
    package var name: String
    package var components: [Component]
}
