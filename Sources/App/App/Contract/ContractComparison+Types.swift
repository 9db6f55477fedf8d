/// A place where values of a type outlive a deploy.
struct TypeUse {
    enum Kind {
        /// Each version reads what the other has written.
        case shared
        /// As `shared`, but a subscriber that cannot read an event leaves it to one that can.
        case event
        case publicRequest
        case publicResponse
    }

    let kind: Kind
    /// Such as "the state of the saga `book`".
    let place: String
    /// The work or the programs that an incompatible change affects.
    let affected: String

    var isPublic: Bool { kind == .publicRequest || kind == .publicResponse }

    static func request(of method: String, isPublic: Bool) -> TypeUse {
        TypeUse(
            kind: isPublic ? .publicRequest : .shared, place: "the request of `\(method)`", affected: callers(isPublic))
    }

    static func response(of method: String, isPublic: Bool) -> TypeUse {
        TypeUse(
            kind: isPublic ? .publicResponse : .shared, place: "the response of `\(method)`",
            affected: callers(isPublic))
    }

    static func event(_ name: String) -> TypeUse {
        TypeUse(kind: .event, place: "the event `\(name)`", affected: "undelivered events and their subscribers")
    }

    static func saga(_ name: String, part: String) -> TypeUse {
        TypeUse(kind: .shared, place: "\(part) of the saga `\(name)`", affected: "unfinished `\(name)` sagas")
    }

    static func workflow(_ name: String, part: String) -> TypeUse {
        TypeUse(kind: .shared, place: "\(part) of the workflow `\(name)`", affected: "stored `\(name)` workflows")
    }

    private static func callers(_ isPublic: Bool) -> String {
        (isPublic ? "existing clients, and " : "") + "calls between old and new replicas"
    }
}

extension ContractComparison {
    /// Compares two types by their structure, since their names are neither stored nor sent.
    mutating func compareTypes(_ before: String, _ after: String, in use: TypeUse) {
        var comparison = TypeComparison(old: old.types, new: new.types, use: use)
        comparison.run(before, after)
        changes += comparison.changes
    }
}

private struct TypeComparison {
    struct Pair {
        let before: String
        let after: String
        /// Such as "the field `Booking.seat`".
        let subject: String
    }

    let old: [AppContract.Definition]
    let new: [AppContract.Definition]
    let use: TypeUse
    private(set) var changes: [ContractChange] = []
    var pending: [Pair] = []
    var visited: Set<[String]> = []

    mutating func run(_ before: String, _ after: String) {
        pending = [Pair(before: before, after: after, subject: "the value")]
        while !pending.isEmpty {
            let pair: Pair = pending.removeFirst()
            // This ends the descent into recursive types.
            if visited.insert([pair.before, pair.after, pair.subject]).inserted { compare(pair) }
        }
    }

    private mutating func allow(_ change: String) { changes.append(.compatible("In \(use.place), \(change).")) }

    private mutating func reject(_ change: String, _ advice: String) {
        changes.append(.incompatible("In \(use.place), \(change). That breaks \(use.affected). \(advice)"))
    }

    private mutating func compare(_ pair: Pair) {
        func descend(_ before: String, _ after: String) {
            pending.append(Pair(before: before, after: after, subject: pair.subject))
        }
        let earlier: AppContract.Definition? = old[named: pair.before]
        let current: AppContract.Definition? = new[named: pair.after]
        if earlier?.type != nil || current?.type != nil {
            return descend(earlier?.type ?? pair.before, current?.type ?? pair.after)
        }
        let before = TypeExpression(pair.before)
        let after = TypeExpression(pair.after)
        switch (before, after) {
        case (.optional(let first), .optional(let second)), (.array(let first), .array(let second)):
            return descend(first, second)
        case (.dictionary(let firstKey, let first), .dictionary(let secondKey, let second)):
            descend(firstKey, secondKey)
            return descend(first, second)
        case (.optional(let first), _):
            descend(first, pair.after)
            return compareOptionality(of: pair.subject, isNowOptional: false)
        case (_, .optional(let second)):
            descend(pair.before, second)
            return compareOptionality(of: pair.subject, isNowOptional: true)
        default: break
        }

        let owner: String = pair.after
        // Only its name identifies a type of which nothing is known.
        let isUnknown: Bool = [earlier, current].contains { $0?.opaque != nil && $0?.fields?.isEmpty == true }
        if let first = earlier?.fields, let second = current?.fields, !isUnknown || pair.before == pair.after {
            compareFields(first, second, of: owner)
        } else if let first = earlier?.cases, let second = current?.cases {
            compareCases(first, second, of: owner)
        } else if earlier != nil || current != nil || pair.before != pair.after {
            let change: String =
                pair.before == pair.after
                ? "`\(owner)` is now coded in another form"
                : "the type of \(pair.subject) changed from `\(pair.before)` to `\(pair.after)`"
            reject(change, "Keep the old type, and add an optional field for the new one.")
        }
    }

    private mutating func compareOptionality(of subject: String, isNowOptional: Bool) {
        if !isNowOptional {
            reject("\(subject) is now required", "Keep it optional.")
        } else if use.kind == .publicRequest {
            allow("\(subject) is now optional. Older replicas still require it")
        } else {
            reject("\(subject) is now optional", "Keep writing a value until no older version reads it.")
        }
    }

    private mutating func compareFields(_ before: [AppContract.Field], _ after: [AppContract.Field], of owner: String) {
        for field in before {
            let subject: String = "the field `\(owner).\(field.name)`"
            guard let current = after[named: field.name] else {
                reject(
                    "\(subject) was removed or renamed",
                    "Keep it until nothing uses it. To rename a property, keep its key in `CodingKeys`.")
                continue
            }
            let earlierForm = MemberForm(field, among: old)
            let currentForm = MemberForm(current, among: new)
            if let change = currentForm.change(from: earlierForm, in: use) {
                let text: String = "\(subject) \(change.text)"
                if let advice = change.advice { reject(text, advice) } else { allow(text) }
            } else if (field.optional == true) != (current.optional == true) {
                compareOptionality(of: subject, isNowOptional: current.optional == true)
            }
            pending.append(Pair(before: earlierForm.valueType, after: currentForm.valueType, subject: subject))
        }
        for field in after.missing(from: before) {
            if field.optional == true {
                allow("the optional field `\(owner).\(field.name)` is new")
            } else {
                reject("the field `\(owner).\(field.name)` is new and required", "Make it optional.")
            }
        }

        // A removal moves the later fields too, and has been reported.
        guard use.isPublic, before.missing(from: after).isEmpty else { return }
        let numbers: [String: Int] = Self.numbers(of: after)
        let earlierNumbers: [String: Int] = Self.numbers(of: before)
        if let moved = before.first(where: { earlierNumbers[$0.name] != numbers[$0.name] }) {
            changes.append(
                .incompatible(
                    "In \(use.place), the field `\(owner).\(moved.name)` has another position. Existing gRPC clients "
                        + "identify fields by position. Keep the order, and add new fields at the end."))
        }
    }

    /// Returns the numbers that `TypeSchema` gives to the fields.
    private static func numbers(of fields: [AppContract.Field]) -> [String: Int] {
        var numbers: [String: Int] = [:]
        var last: Int = 0
        for field in fields {
            last = field.number ?? last &+ 1
            numbers[field.name] = last
        }
        return numbers
    }

    private mutating func compareCases(_ before: [AppContract.Case], _ after: [AppContract.Case], of owner: String) {
        for earlier in before {
            let subject: String = "the case `\(owner).\(earlier.name)`"
            let namesake: AppContract.Case? = after[named: earlier.name]
            guard let current = namesake ?? after.first(where: { $0.codedValue == earlier.codedValue }) else {
                reject("\(subject) was removed or renamed", "Keep it until nothing uses it.")
                continue
            }
            if current.codedValue != earlier.codedValue || (current.fields == nil) != (earlier.fields == nil) {
                reject("\(subject) is now coded as another value", "Give it its old raw value or key.")
            } else {
                compareFields(earlier.fields ?? [], current.fields ?? [], of: "\(owner).\(current.name)")
            }
        }
        for added in after.missing(from: before) where !before.contains(where: { $0.codedValue == added.codedValue }) {
            let change: String = "the case `\(owner).\(added.name)` is new"
            if use.kind == .event || use.kind == .publicRequest {
                allow(change)
            } else {
                reject(
                    "\(change), and older versions cannot read it",
                    "Ship the case to all readers first, and use it in a later version.")
            }
        }
    }
}

/// The outermost level of a type expression.
private enum TypeExpression {
    case optional(String)
    case array(String)
    case dictionary(String, String)
    case name

    init(_ text: String) {
        if text.hasSuffix("?") {
            self = .optional(String(text.dropLast()))
        } else if text.hasPrefix("["), text.hasSuffix("]") {
            let inner: Substring = text.dropFirst().dropLast()
            var depth: Int = 0
            let colon: String.Index? = inner.firstIndex { character in
                if "[<(".contains(character) { depth += 1 }
                if "]>)".contains(character) { depth -= 1 }
                return character == ":" && depth == 0
            }
            if let colon {
                self = .dictionary(String(inner[..<colon]), String(inner[colon...].dropFirst(2)))
            } else {
                self = .array(String(inner))
            }
        } else {
            self = .name
        }
    }
}
