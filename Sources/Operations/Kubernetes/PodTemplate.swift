import ApusJSON
import ApusPrimitives
import Foundation

/// A pod template, without the fields that controllers add to their copies of it.
struct PodTemplate {
    private let value: JSONValue

    init(_ value: JSONValue) {
        self.value = value.removing(["metadata", "labels", "pod-template-hash"]).removing(["$patch"])
    }

    /// A checksum of the content.
    var revision: String {
        let encoder = JSONEncoder()
        encoder.outputFormatting = .sortedKeys
        return String(format: "%08x", CRC32C.checksum((try? encoder.encode(value)) ?? Data()))
    }

    /// Returns the JSON merge patch that turns `current` into this template.
    func patch(replacing current: JSONValue) -> JSONValue { value.patch(replacing: current) }
}

extension JSONValue {
    fileprivate func removing(_ path: ArraySlice<String>) -> JSONValue {
        guard case .object(var members) = self, let name = path.first else { return self }
        members[name] = path.count == 1 ? .none : members[name]?.removing(path.dropFirst())
        return .object(members)
    }

    fileprivate func patch(replacing current: JSONValue) -> JSONValue {
        guard case .object(var members) = self, case .object(let old) = current else { return self }
        for (name, value) in old {
            members.updateValue(members[name]?.patch(replacing: value) ?? JSONValue.null, forKey: name)
        }
        return .object(members)
    }
}
