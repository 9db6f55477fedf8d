/// A part of an installation is missing, empty, replaced or from another installation.
package struct InstallationError: Error, CustomStringConvertible {
    /// The name of the part, or `Installation.recordName`.
    package let part: String
    /// One line with the part's path, how to restore it, and how to start afresh on purpose.
    package let description: String
}
