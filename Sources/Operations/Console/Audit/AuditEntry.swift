public import Foundation

/// A change that a person or a program made to the system.
public struct AuditEntry: Sendable {
    /// A form with one button that reverts the action.
    public struct Undo: Sendable {
        /// A route that was added with `PageRoutes.post`, with its query. It must check the permission, and that the
        /// subject has not been changed again since.
        public var target: String
        public var label: String

        public init(target: String, label: String = "Revert") {
            self.target = target
            self.label = label
        }
    }

    public var time: Date
    public var author: String
    /// A word or two, such as `set` or `restart`.
    public var action: String
    /// The object of the action, such as `payment/bank_slow_milliseconds`.
    public var subject: String
    /// The value before and after, where there is one. Mask secrets.
    public var old: String?
    public var new: String?
    /// The reason that was given.
    public var note: String
    /// The path of a console page with details.
    public var link: String?
    public var undo: Undo?
    /// The namespace of the config center whose readers may see it; nil for everybody in the console.
    public var namespace: String?
    /// Identifies the change, so that a program can revert it; nil if that is not possible.
    package var origin: ChangeOrigin?

    public init(
        time: Date, author: String, action: String, subject: String, old: String? = nil, new: String? = nil,
        note: String = "", link: String? = nil, undo: Undo? = nil, namespace: String? = nil
    ) {
        (self.time, self.author, self.action, self.subject) = (time, author, action, subject)
        (self.old, self.new, self.note) = (old, new, note)
        (self.link, self.undo, self.namespace) = (link, undo, namespace)
    }
}

/// A source of entries for the timeline of changes. A program adds its own with `ConsoleAdditions`.
public protocol AuditSource: Sendable {
    /// The name that the console shows if the source fails, such as "settings".
    var name: String { get }

    /// Returns the latest entries, in any order, and at most a few thousand. The timeline omits a source that throws,
    /// or takes more than 3 s.
    func entries() async throws -> [AuditEntry]
}
