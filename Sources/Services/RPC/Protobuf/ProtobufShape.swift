/// The layout of a message, computed once per type from its schema. It is never freed, so pointers to it stay valid.
struct ProtobufShape {
    typealias Pointer = UnsafePointer<ProtobufShape>

    let name: String
    /// Whether this message only wraps a non-struct type, such as `Int` or an optional, in one field named `value`.
    let isBox: Bool
    /// Whether this is the box of a `Patch` that rejects null, so that it must not be empty.
    let requiresValue: Bool
    let fields: UnsafeBufferPointer<ProtobufField>
    let keys = ProtobufKeys()
    /// Maps a field number to its index in `fields`, or to -1 if unused. Numbers above `maximumDense` need a search.
    private let dense: UnsafeMutableBufferPointer<Int16>

    static let maximumDense = 1024

    init(name: String, isBox: Bool, requiresValue: Bool = false, fields: [ProtobufField]) {
        self.name = name
        self.isBox = isBox
        self.requiresValue = requiresValue
        let storage = UnsafeMutableBufferPointer<ProtobufField>.allocate(capacity: max(fields.count, 1))
        _ = storage.initialize(from: fields)
        self.fields = UnsafeBufferPointer(rebasing: storage[..<fields.count])
        let largest = fields.lazy.map(\.number).filter { $0 <= Self.maximumDense }.max() ?? 0
        dense = .allocate(capacity: largest + 1)
        dense.initialize(repeating: -1)
        for (index, field) in fields.enumerated() where field.number <= largest { dense[field.number] = Int16(index) }
    }

    @inline(__always)
    func index(of number: Int) -> Int? {
        if number < dense.count {
            let index = Int(dense[number])
            return index < 0 ? nil : index
        }
        return fields.firstIndex { $0.number == number }
    }
}

struct ProtobufField {
    typealias Pointer = UnsafePointer<ProtobufField>

    enum Form: UInt8 {
        case varint, fixed32, fixed64, text, bytes, date, message, map, repeated

        /// Whether the field is a message on the wire. Multiple occurrences of such a field are merged, not replaced.
        var isMessage: Bool { self == .message || self == .date || self == .map }
    }

    /// Protobuf cannot tell an empty list or map from an absent one. So for an optional one that is empty, a message
    /// has a field with this number, whose value is the number of the list. It is reserved, so other programs skip it.
    static let emptyListNumber: Int = 19_002

    let name: String
    let number: Int
    let form: Form
    /// The protobuf tag, `number << 3 | wire`; 0 for an element of a packed list, which has no tag.
    let tag: UInt32
    /// Whether a zero or empty value is written instead of omitted. Optionals and list elements need this.
    let writesZero: Bool
    let isOptional: Bool
    /// The schema of the value, or of a list's elements.
    let schema: TypeSchema
    /// The layout of a nested message. It is also set for a map, because protobuf encodes each map entry as a message.
    let message: ProtobufShape.Pointer?
    /// Describes a list's elements in the unpacked encoding, in which each has its own tag; nil for other fields.
    let element: Pointer?
    /// Describes a list's elements in the packed encoding, which has no tags. Only lists of numbers can be packed, so
    /// this is nil for all other fields.
    let packed: Pointer?

    var wire: UInt8 { Self.wire(of: form) }

    static func wire(of form: Form) -> UInt8 {
        switch form {
        case .varint: 0
        case .fixed64: 1
        case .fixed32: 5
        default: 2
        }
    }
}
