import ApusJSON
import ApusPromQL
import ApusText
import Foundation

extension TemplateFunction {
    /// The functions that only Alertmanager has, or that it defines differently from Prometheus.
    static let ofAlertmanager: [String: Self] = [
        "title": text(titleCased),
        "safeUrl": plain(1...1) { .trusted($0[0].text, .url) },
        "urlUnescape": plain(1...1) {
            .string(try valid(URLCoding.decodeField(Array($0[0].text.utf8)), "percent-encoding", $0[0]))
        },
        "base64encode": text { $0.base64.replacing("+", with: "-").replacing("/", with: "_") },
        "base64decode": plain(1...1) {
            let bytes: [UInt8]? = Base64URL.decode($0[0].text.replacing(/={1,2}$/, with: "").utf8)
            return .string(String(decoding: try valid(bytes, "base64", $0[0]), as: UTF8.self))
        },
        "toJson": plain(1...1) {
            let json: String = String(decoding: try JSONCoding.encode($0[0].json()), as: UTF8.self)
            return .trusted(
                json.replacing("<", with: "\\u003c").replacing(">", with: "\\u003e").replacing("&", with: "\\u0026"),
                .json)
        },
        "stringSlice": plain(0...64) { .list($0.map { .string($0.text) }) },
        "list": plain(0...64) { .list($0) },
        "append": plain(1...64) { .list(try $0[0].elements().map(\.value) + Array($0.dropFirst())) },
        "dict": plain(0...64, dictionary),
        // From Helm. Alertmanager lacks it, but many files use it.
        "default": plain(2...2) { $0[1].isTrue ? $0[1] : $0[0] },
        "now": Self(counts: 0...0) { .time(GoTime(milliseconds: $1.time)) },
        "since": Self(counts: 1...1) { .duration(GoTime(milliseconds: $1.time).since(try $0[0].asTime())) },
        "date": plain(2...2) { .string(try $0[1].asTime().formatted($0[0].text)) },
        "tz": plain(2...2) {
            let zone: ZoneRules = try valid(ZoneRules.location($0[0].text), "time zone", $0[0])
            return .time(try $0[1].asTime().moved(to: zone))
        },
        "toDate": plain(2...2) { .time(GoTime($0[1].text, layout: $0[0].text) ?? .zero) },
        "mustToDate": plain(2...2) { .time(try valid(GoTime($0[1].text, layout: $0[0].text), "time", $0[1])) },
    ]

    private static func valid<Value>(_ value: Value?, _ kind: String, _ input: TemplateValue) throws -> Value {
        guard let value else { throw TemplateValue.Failure("invalid \(kind): \(input.text.quoted)") }
        return value
    }

    private static func dictionary(_ arguments: [TemplateValue]) throws -> TemplateValue {
        guard arguments.count.isMultiple(of: 2) else { throw TemplateValue.Failure("dict needs a value for each key") }
        var fields: [String: TemplateValue] = [:]
        for index in stride(from: 0, to: arguments.count, by: 2) {
            fields[arguments[index].text] = arguments[index + 1]
        }
        return .dictionary(fields)
    }

    /// Capitalizes the first letter of each word and lowercases the others. One `.`, `:` or `'` does not end a word.
    private static func titleCased(_ text: String) -> String {
        var result: String = ""
        var isInWord: Bool = false
        var followsPunctuation: Bool = false
        for character in text {
            result += isInWord ? character.lowercased() : character.uppercased()
            let isPunctuation: Bool = ".:'’".contains(character)
            let continues: Bool = character.isNumber || character == "_" || isPunctuation && !followsPunctuation
            isInWord = character.isCased || isInWord && continues
            followsPunctuation = isPunctuation
        }
        return result
    }
}

extension TemplateValue {
    /// Returns the value as Go marshals it.
    fileprivate func json() throws -> JSONValue {
        switch self {
        case .nothing: return .null
        case .bool(let value): return .bool(value)
        case .int(let value), .duration(let value), .named(let value, _): return .integer(Int64(value))
        case .float(let value): return .number(value)
        case .string, .trusted: return .string(text)
        case .time(let time): return .string(time.rfc3339)
        case .list, .pairs: return .array(try elements().map { try $0.value.json() })
        case .map(let map), .labels(let map): return .object(map.mapValues(JSONValue.string))
        case .dictionary(let fields): return .object(try fields.mapValues { try $0.json() })
        case .record(let fields):
            // Alerts and notifications have the names of the webhook's message; a pair keeps its own.
            var members: [String: JSONValue] = [:]
            for (name, value) in fields {
                let key: String = fields["Status"] == nil ? name : name.prefix(1).lowercased() + name.dropFirst()
                members[key] = try value.json()
            }
            return .object(members)
        }
    }
}
