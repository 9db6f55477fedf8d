import ApusControlPlane
import ApusText

/// The value of every flag, given or default, validated one by one.
struct FlagValues {
    private let given: GivenValues
    /// Given flags that have no effect, each with the reason.
    let withoutEffect: [String]

    /// - Throws: `CommandError` for the first invalid value, or a flag that is not supported and unsafe to ignore.
    init(_ given: GivenValues) throws(CommandError) {
        self.given = given
        var withoutEffect: [String] = []
        for flag in given.flags {
            let value = given[flag.name]!
            if let reason = flag.validationError(value.text) { throw CommandError("\(value.source): \(reason)") }
            guard !flag.isStandard(value.text) else { continue }
            switch flag.effect {
            case .used: break
            case .none(let why): withoutEffect.append("\(value.source) (\(why))")
            case .unsupported(let why): throw CommandError("\(value.source): not supported; \(why)")
            }
        }
        self.withoutEffect = withoutEffect
    }

    func isGiven(_ name: String) -> Bool { given[name] != nil }

    /// An empty value means the default.
    func text(_ name: String, or other: String? = nil) -> String {
        let text = given[name]?.text ?? ""
        return text.isEmpty ? other ?? ServerFlag.byName[name]!.standard : text
    }

    func truth(_ name: String) -> Bool { ServerFlag.truth(text(name)) ?? false }

    func number(_ name: String) -> Int64 { ServerFlag.integer(text(name)) ?? 0 }

    func duration(_ name: String) -> Duration { GoDuration.parse(text(name)) ?? .zero }

    func names(_ name: String) -> [String] {
        text(name).split(separator: ",").map(\.trimmed).filter { !$0.isEmpty }
    }

    /// Without duplicates, as in etcd: templates repeat 127.0.0.1 where that is the machine's address.
    func urls(_ name: String) -> [ServiceURL] {
        let text = text(name)
        let urls = text.isEmpty ? [] : (try? ServiceURL.list(text)) ?? []
        var seen: Set<String> = []
        return urls.filter { seen.insert($0.description).inserted }
    }
}

extension ServerFlag {
    /// Whether `text` is another spelling of the default.
    func isStandard(_ text: String) -> Bool {
        if text == standard || text.isEmpty { return true }
        switch kind {
        case .truth: return Self.truth(text) == Self.truth(standard)
        case .number: return Self.integer(text) == Int64(standard)
        case .duration: return GoDuration.parse(text) == GoDuration.parse(standard)
        default: return false
        }
    }
}
