/// Edits of the headers of a request or response, in the order in which they apply. Names are in lower case.
package struct HeaderChanges: Hashable, Sendable {
    package struct Header: Hashable, Sendable {
        package let name: String
        package let value: String
        /// The parsed value if it has variables, and otherwise nil. With a template, `value` is the text as written.
        package private(set) var template: HeaderTemplate?

        package init(name: String, value: String) {
            self.name = name
            self.value = value
        }

        package init(name: String, written: String, template: HeaderTemplate) {
            self.init(name: name, value: template.constant ?? written)
            if template.constant == nil { self.template = template }
        }
    }

    package var remove: [String] = []
    package var set: [Header] = []
    package var add: [Header] = []
    /// Replaces the `Host` of a request.
    package var authority: String?

    package init() {}

    package var isEmpty: Bool { self == Self() }
}
