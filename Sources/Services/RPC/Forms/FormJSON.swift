import ApusText
import Foundation

/// Converts the fields of an HTML form to the JSON of a type, by its schema.
///
/// Values are read as in a query, by `RESTValue`. This adds the spellings of browsers and people: a checkbox that is
/// not checked is absent, an input without a value is blank, and a number may be `+5` or `.5`.
package struct FormJSON {
    /// A field, with the part of its name that has not been matched yet.
    private struct Entry {
        var rest: Substring.UTF8View
        let value: String

        var isBlank: Bool { value.utf8.allSatisfy { $0 <= 0x20 } }

        /// Returns the entry as seen from a member, or nil if it belongs to another.
        func within(_ name: String) -> Entry? {
            guard rest.starts(with: name.utf8) else { return nil }
            let tail: Substring.UTF8View = rest.dropFirst(name.utf8.count)
            if tail.first == UInt8(ascii: ".") { return Entry(rest: tail.dropFirst(), value: value) }
            return tail.isEmpty || tail.first == UInt8(ascii: "[") ? Entry(rest: tail, value: value) : nil
        }

        /// The name of a member or an index, as in `city` and `[0]`, and the entry as seen from there.
        var head: (key: String, inner: Entry)? {
            let isBracketed: Bool = rest.first == UInt8(ascii: "[")
            let key: Substring.UTF8View = isBracketed ? rest.dropFirst().prefix { $0 != UInt8(ascii: "]") } : rest
            let name: String = String(decoding: key, as: UTF8.self)
            return within(isBracketed ? "[\(name)]" : name).map { (name, $0) }
        }
    }

    package private(set) var json: JSONFragment = .emptyObject
    /// The fields that cannot be converted, each with its requirement.
    package private(set) var errors: [(field: String, detail: String)] = []

    /// - Throws: `TypeSchema.Unknown`.
    package init(_ pairs: [(name: String, value: String)], as type: any Decodable.Type) throws {
        let entries: [Entry] = pairs.map { Entry(rest: $0.name[...].utf8, value: $0.value) }
        json = convert(entries, to: try TypeSchema.of(type), at: "") ?? .emptyObject
    }

    /// Returns nil after it has recorded an error.
    private mutating func convert(_ entries: [Entry], to schema: TypeSchema, at path: String) -> JSONFragment? {
        switch schema {
        case .structure(let structure): return object(entries, structure, at: path)
        case .array(let element): return list(entries, of: element.nonNull, at: path)
        case .nullable(let wrapped): return convert(entries, to: wrapped, at: path)
        case .dictionary(_, let element):
            let members: [(name: String, value: JSONFragment)] = Self.groups(entries).compactMap { key, entries in
                guard element == .string || !entries.allSatisfy(\.isBlank) else { return nil }
                return convert(entries, to: element, at: path.isEmpty ? key : "\(path)[\(key)]").map { (key, $0) }
            }
            return .object(members)
        // A hidden field may stand before a checkbox, to give it a value when it is not checked.
        case .bool: return scalar(entries.last?.value ?? "", schema, at: path)
        default:
            guard let entry = entries.first else { return fail(path, "is required") }
            guard entries.count == 1 else { return fail(path, "is given \(entries.count) times") }
            guard schema == .string || !entry.isBlank else { return fail(path, "is required") }
            return scalar(entry.value, schema, at: path)
        }
    }

    private mutating func object(_ entries: [Entry], _ structure: TypeSchema.Structure, at path: String) -> JSONFragment
    {
        var members: [(name: String, value: JSONFragment)] = []
        for field in structure.fields {
            let own: [Entry] = entries.compactMap { $0.within(field.name) ?? $0.within("[\(field.name)]") }
            if own.allSatisfy(\.isBlank) {
                // A form that has the input of a patch sets it, also if the user has cleared that input.
                let isCleared: Bool = field.form.isPatch && !own.isEmpty
                if isCleared, field.form == .nullablePatch { members.append((field.name, .null)) }
                if field.isOptional, !isCleared || field.form == .nullablePatch { continue }
            }
            let inner: String = path.isEmpty ? field.name : "\(path).\(field.name)"
            if let value = convert(own, to: field.schema, at: inner) { members.append((field.name, value)) }
        }
        return .object(members)
    }

    /// Leaves out blank values and rows, because a form often has more inputs than the user needs.
    private mutating func list(_ entries: [Entry], of element: TypeSchema, at path: String) -> JSONFragment {
        guard !RESTValue.isPlain(element) else {
            return .array(entries.filter { !$0.isBlank }.compactMap { scalar($0.value, element, at: path) })
        }
        let rows: [(key: String, entries: [Entry])] = Self.groups(entries).filter { !$0.entries.allSatisfy(\.isBlank) }
        return .array(rows.compactMap { convert($0.entries, to: element, at: "\(path)[\($0.key)]") })
    }

    private mutating func scalar(_ value: String, _ schema: TypeSchema, at path: String) -> JSONFragment? {
        let text: String = schema == .string ? value : value.trimmingCharacters(in: .whitespacesAndNewlines)
        switch schema {
        case .bool:
            let isOn: Bool = ["on", "true", "yes", "1"].contains(text.lowercased())
            guard isOn || ["", "off", "false", "no", "0"].contains(text.lowercased()) else {
                return fail(path, "must be on or off")
            }
            return RESTValue.json(String(isOn), as: schema)
        case .integer(let bits, let isSigned):
            guard let number = Int128(text) else { return fail(path, "must be a whole number") }
            let highest: Int128 = 1 << (isSigned ? bits - 1 : bits) - 1
            let lowest: Int128 = isSigned ? -highest - 1 : 0
            guard number >= lowest else { return fail(path, "must be at least \(lowest)") }
            guard number <= highest else { return fail(path, "must be at most \(highest)") }
            return RESTValue.json(String(number), as: schema)
        case .float, .double, .decimal:
            let number: JSONFragment = RESTValue.json(Self.asJSONNumber(text), as: schema)
            return number.isNumber ? number : fail(path, "must be a number, such as 1.5")
        case .date:
            let date: JSONFragment? = ISOTime(text, syntax: .relaxed).flatMap { try? JSONFragment(encoding: $0.date) }
            return date ?? fail(path, "must be a date, such as 2027-01-31")
        case .enumeration(let enumeration) where !enumeration.cases.isEmpty && !enumeration.cases.contains(text):
            return fail(path, "must be one of: \(enumeration.cases.joined(separator: ", "))")
        default: return RESTValue.json(text, as: schema)
        }
    }

    private mutating func fail(_ field: String, _ detail: String) -> JSONFragment? {
        errors.append((field, detail))
        return nil
    }

    /// Groups entries by their first key, in the order of the form.
    private static func groups(_ entries: [Entry]) -> [(key: String, entries: [Entry])] {
        let heads: [(key: String, inner: Entry)] = entries.compactMap(\.head)
        var byKey: [String: [(key: String, inner: Entry)]] = Dictionary(grouping: heads, by: \.key)
        return heads.compactMap { head in byKey.removeValue(forKey: head.key).map { (head.key, $0.map(\.inner)) } }
    }

    /// Removes a plus sign and leading zeros, and adds the zero of `.5`.
    private static func asJSONNumber(_ text: String) -> String {
        let isNegative: Bool = text.hasPrefix("-")
        var digits: Substring = isNegative || text.hasPrefix("+") ? text.dropFirst() : text[...]
        while digits.hasPrefix("0"), digits.dropFirst().first?.isNumber == true { digits = digits.dropFirst() }
        return (isNegative ? "-" : "") + (digits.hasPrefix(".") ? "0" : "") + digits
    }
}
