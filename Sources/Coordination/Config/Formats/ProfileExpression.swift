import ApusCoordination
import ApusDocuments
import ApusText

/// Spring's condition for a document, such as `prod & !(eu | us)`. A comma is like `|`.
struct ProfileExpression {
    private var rest: Substring
    private let profiles: [String]

    /// Returns whether the expression matches `profiles`, or nil if it is malformed.
    static func evaluate(_ text: String, with profiles: [String]) -> Bool? {
        var reader = ProfileExpression(rest: text[...], profiles: profiles)
        let holds = reader.alternatives(depth: 0)
        return reader.rest.isEmpty ? holds : nil
    }

    private mutating func alternatives(depth: Int) -> Bool? {
        var holdsAny = false
        repeat {
            var holdsAll = true
            repeat {
                guard let holds = operand(depth: depth) else { return nil }
                holdsAll = holdsAll && holds
            } while take("&")
            holdsAny = holdsAny || holdsAll
        } while take("|") || take(",")
        return holdsAny
    }

    private mutating func operand(depth: Int) -> Bool? {
        guard depth <= ConfigNode.maximumDepth else { return nil }
        if take("!") { return operand(depth: depth + 1).map(!) }
        if take("(") {
            let holds = alternatives(depth: depth + 1)
            return take(")") ? holds : nil
        }
        let name = rest.prefix { !"!&|,()".contains($0) }
        rest = rest[name.endIndex...]
        return name.isEmpty ? nil : profiles.contains(name.trimmed)
    }

    private mutating func take(_ mark: Character) -> Bool {
        rest = rest.drop(while: \.isWhitespace)
        return rest.first == mark && rest.popFirst() != nil
    }
}

extension ConfigItem {
    /// Whether the value is a `ProfileExpression`, alone or as an element of a list.
    var isProfileCondition: Bool { !value.isEmpty && Self.conditionKeys.contains(key.prefix { $0 != "[" }) }

    /// Spring Boot used the last key before version 2.4.
    private static let conditionKeys: [Substring] = [
        "spring.config.activate.on-profile", "spring.config.activate.onProfile", "spring.config.activate.on_profile",
        "spring.profiles",
    ]
}
