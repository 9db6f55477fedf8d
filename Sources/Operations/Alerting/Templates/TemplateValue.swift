import ApusPromQL

/// What a template works with.
enum TemplateValue: Sendable {
    case nothing
    case bool(Bool)
    case int(Int)
    case float(Double)
    case string(String)
    case list([TemplateValue])
    /// Labels or annotations; a name that is missing gives the empty text.
    case map([String: String])
    case record([String: TemplateValue])

    /// Why a template cannot be expanded.
    struct Failure: Error, CustomStringConvertible {
        let description: String

        init(_ description: String) { self.description = description }
    }

    /// As Go's `%v`.
    var text: String {
        switch self {
        case .nothing: "<no value>"
        case .bool(let value): "\(value)"
        case .int(let value): "\(value)"
        case .float(let value): value.goText()
        case .string(let text): text
        case .list(let values): "[\(values.map(\.text).joined(separator: " "))]"
        case .map(let map): "map[\(map.sorted { $0.key < $1.key }.map { "\($0):\($1)" }.joined(separator: " "))]"
        case .record(let fields): "{\(fields.sorted { $0.key < $1.key }.map(\.value.text).joined(separator: " "))}"
        }
    }

    var isTrue: Bool {
        switch self {
        case .nothing: false
        case .bool(let value): value
        case .int(let value): value != 0
        case .float(let value): value != 0
        case .string(let text): !text.isEmpty
        case .list(let values): !values.isEmpty
        case .map(let map): !map.isEmpty
        case .record: true
        }
    }

    func number() throws -> Double {
        switch self {
        case .int(let value): return Double(value)
        case .float(let value): return value
        default:
            guard let value = Double(text) else { throw Failure("\(text.quoted) is not a number") }
            return value
        }
    }

    /// With their keys, sorted, or their indexes.
    func elements() throws -> [(key: TemplateValue, value: TemplateValue)] {
        switch self {
        case .nothing: []
        case .list(let values): values.enumerated().map { (.int($0), $1) }
        case .map(let map): map.sorted { $0.key < $1.key }.map { (.string($0), .string($1)) }
        default: throw Failure("expected a list or labels, found \(text.quoted)")
        }
    }

    /// - Parameter hasMethods: whether labels and lists have those of Alertmanager, such as `.Values` and `.Firing`.
    func field(_ name: String, hasMethods: Bool = false) throws -> TemplateValue {
        switch (self, hasMethods ? name : "") {
        case (.map, "SortedPairs"), (.map, "Names"), (.map, "Values"):
            let pairs = try elements().sorted { $0.key.text == "alertname" && $1.key.text != "alertname" }
            return .list(
                pairs.map { name == "Names" ? $0 : name == "Values" ? $1 : .record(["Name": $0, "Value": $1]) })
        case (.list(let alerts), "Firing"), (.list(let alerts), "Resolved"):
            return .list(try alerts.filter { try $0.field("Status").text == name.lowercased() })
        case (.map(let map), _): return .string(map[name] ?? "")
        case (.record(let fields), _) where fields[name] != nil: return fields[name] ?? .nothing
        default: throw Failure("\(text.quoted) has no field \(name)")
        }
    }
}

/// What templates can ask about, beyond their data.
struct TemplateScope: Sendable {
    var engine = QueryEngine()
    var source: any SeriesSource = MemorySeries()
    /// Of queries, in Unix milliseconds.
    var time: Int64 = 0
    var externalLabels: [String: String] = [:]
    var externalURL = ""

    func data(for sample: InstantSample) -> TemplateValue {
        .record([
            "Labels": .map(sample.labels.dictionary), "Value": .float(sample.value),
            "ExternalLabels": .map(externalLabels), "ExternalURL": .string(externalURL),
        ])
    }
}
