public import Foundation

/// Something that somebody, or some program, did to the system.
public struct AuditEntry: Sendable {
    /// A form that takes the action back with one button.
    public struct Undo: Sendable {
        /// A route that was added with `PageRoutes.post`, with its query. It must check the permission, and that the action
        /// is still the last word on its subject.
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
    /// What it was done to, such as `payment/bank_slow_milliseconds`.
    public var subject: String
    /// The value before and after, where there is one. Mask secrets.
    public var old: String?
    public var new: String?
    /// The reason that was given.
    public var note: String
    /// A page of the console that says more.
    public var link: String?
    public var undo: Undo?
    /// The namespace of the config center whose readers may see it; nil for everybody in the console.
    public var namespace: String?
    /// Where a `ChangeDesk` can take it back.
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

/// Knows what was done by whom. A program adds its own with `ConsoleAdditions`.
public protocol AuditSource: Sendable {
    /// What the console calls it when it fails, such as "settings".
    var name: String { get }

    /// The latest entries, in any order, and at most some thousands. The timeline goes on without a source that throws, or
    /// takes more than 3 s.
    func entries() async throws -> [AuditEntry]
}
