/// An operator is listed before any that is a prefix of it, so that the first match is the longest.
enum BinaryOperator: String, CaseIterable {
    case or, and, unless, atan2
    case equal = "==", notEqual = "!=", atMost = "<=", atLeast = ">=", less = "<", greater = ">"
    case plus = "+", minus = "-", times = "*", divided = "/", modulo = "%", power = "^"

    var precedence: Int {
        switch self {
        case .or: 1
        case .and, .unless: 2
        case .equal, .notEqual, .atMost, .atLeast, .less, .greater: 3
        case .plus, .minus: 4
        case .times, .divided, .modulo, .atan2: 5
        case .power: 6
        }
    }

    var isSetOperator: Bool { precedence <= 2 }
    var isComparison: Bool { precedence == 3 }

    /// A comparison gives 1 or 0.
    func apply(_ left: Double, _ right: Double) -> Double {
        switch self {
        case .plus: left + right
        case .minus: left - right
        case .times: left * right
        case .divided: left / right
        case .modulo: left.truncatingRemainder(dividingBy: right)
        case .power: RealFunctions.power(left, right)
        case .atan2: RealFunctions.angle(left, right)
        case .equal: left == right ? 1 : 0
        case .notEqual: left != right ? 1 : 0
        case .atMost: left <= right ? 1 : 0
        case .atLeast: left >= right ? 1 : 0
        case .less: left < right ? 1 : 0
        case .greater: left > right ? 1 : 0
        case .or, .and, .unless: .nan
        }
    }

    func validationError(left: Query.ValueType, right: Query.ValueType, _ matching: VectorMatching) -> String? {
        if let other = [left, right].first(where: { $0 != .scalar && $0 != .vector }) {
            return "'\(rawValue)' needs scalars or instant vectors, not a \(other.rawValue)"
        }
        if matching.returnsBool, !isComparison { return "only a comparison can have bool" }
        if isComparison, !matching.returnsBool, left == .scalar, right == .scalar {
            return "a comparison of two scalars needs bool"
        }
        if left == .scalar || right == .scalar {
            if isSetOperator { return "'\(rawValue)' needs instant vectors; write vector(…) around a scalar" }
            if !matching.grouping.names.isEmpty { return "on and ignoring need instant vectors on both sides" }
        }
        if isSetOperator, matching.manySide != nil { return "'\(rawValue)' cannot have group_left or group_right" }
        if matching.grouping.keeps, let name = matching.included.first(where: matching.grouping.names.contains) {
            return "the label '\(name)' is both in on and in group_left or group_right"
        }
        return nil
    }
}
