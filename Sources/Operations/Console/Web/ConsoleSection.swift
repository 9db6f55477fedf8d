/// A tab of the console with its pages. A program adds its own with `ConsoleAdditions`.
///
///     struct ParcelsSection: ConsoleSection {
///         let tab = ConsoleTab(title: "Parcels", path: "/parcels")
///
///         func addRoutes(to routes: PageRoutes) {
///             routes.get(tab.path) { _ in ConsolePage(title: "Parcels", content: .figure(3, "on their way")) }
///         }
///     }
public protocol ConsoleSection: Sendable {
    var tab: ConsoleTab { get }

    /// Adds the section's pages, whose paths must begin with the path of its tab.
    func addRoutes(to routes: PageRoutes)
}

/// An entry of the navigation.
public struct ConsoleTab: Sendable {
    public let title: String
    /// The path, which begins with a slash. Pages below it belong to the tab.
    public let path: String

    public init(title: String, path: String) {
        self.title = title
        self.path = path
    }
}
