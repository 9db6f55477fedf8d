/// The way in which a field of a contract treats null and a missing key, and the verdicts on a change of it.
struct MemberForm {
    struct Change {
        /// The predicate of a sentence about the field, such as "can now be null".
        let text: String
        /// The way to avoid the change; nil if it is compatible.
        var advice: String?
    }

    private enum Kind {
        case required
        /// Nil is left out, and null is read as nil.
        case optional
        /// Nil is written as null, and a missing key is read as nil.
        case nullable
        case patch
        case nullablePatch

        var isPatch: Bool { self == .patch || self == .nullablePatch }
    }

    private static let patchPrefix: String = "Patch<"

    private let kind: Kind
    /// The expression of the field's type, without the parts that `kind` stands for.
    let valueType: String

    /// - Parameter definitions: the types of the field's contract, which may include a `Patch` of the application's own.
    init(_ field: AppContract.Field, among definitions: [AppContract.Definition]) {
        guard field.optional == true else {
            kind = .required
            valueType = field.type
            return
        }
        let isPatch: Bool =
            field.type.hasPrefix(Self.patchPrefix) && field.type.hasSuffix(">") && definitions[named: field.type] == nil
        let inner: Substring = isPatch ? field.type.dropFirst(Self.patchPrefix.count).dropLast() : field.type[...]
        if inner.hasSuffix("?") {
            kind = isPatch ? .nullablePatch : .nullable
            valueType = String(inner.dropLast())
        } else {
            kind = isPatch ? .patch : .optional
            valueType = String(inner)
        }
    }

    /// Returns nil if nothing has changed, apart from whether the key is required.
    func change(from earlier: MemberForm, in use: TypeUse) -> Change? {
        if kind == earlier.kind { return nil }
        if kind.isPatch != earlier.kind.isPatch { return changeOfPatching(from: earlier, in: use) }
        let isResponse: Bool = use.kind == .publicResponse
        switch (earlier.kind, kind) {
        case (.optional, .nullable):
            return Change(text: "is now null instead of missing", advice: isResponse ? "Remove `@Nullable`." : nil)
        case (.nullable, .optional):
            return Change(text: "is now missing instead of null", advice: isResponse ? "Keep `@Nullable`." : nil)
        case (.nullablePatch, .patch):
            return Change(text: "can no longer be null", advice: "Keep the optional, and reject nil in the handler.")
        case (.patch, .nullablePatch):
            // The message that a gRPC client sends for an empty list would then stand for null.
            guard use.kind == .publicRequest, !valueType.hasPrefix("[") else {
                return Change(text: "can now be null", advice: "Keep the old type, and add a field for the new one.")
            }
            return Change(text: "can now be null. Older replicas still reject null")
        default: return nil
        }
    }

    private func changeOfPatching(from earlier: MemberForm, in use: TypeUse) -> Change {
        let text: String = kind.isPatch ? "is now a `Patch`" : "is no longer a `Patch`"
        // These two write the same JSON. Only gRPC clients notice, because a patch is a message there.
        let hasSameJSON: Bool = Set([kind, earlier.kind]) == [.optional, .patch]
        if hasSameJSON, !use.isPublic { return Change(text: text) }
        return Change(text: text, advice: "Keep the old type, and add a field for the new one.")
    }
}
