import ApusPrimitives

/// How a message is laid out: worked out once for each type, from its schema, and kept as long as the program runs, so that whoever
/// writes or reads may point to it.
struct ProtobufShape {
    typealias Pointer = UnsafePointer<ProtobufShape>

    /// As its schema names it.
    let name: String
    /// What is no structure stands in a message of its own, in the one field `value`.
    let isBox: Bool
    let fields: UnsafeBufferPointer<ProtobufField>
    let keys = ProtobufKeys()
    /// The place of a field by its number, for numbers up to `dense.count`; -1 for none.
    private let dense: UnsafeMutableBufferPointer<Int16>

    static let maximumDense = 1024

    init(name: String, isBox: Bool, fields: [ProtobufField]) {
        self.name = name
        self.isBox = isBox
        let storage = UnsafeMutableBufferPointer<ProtobufField>.allocate(capacity: max(fields.count, 1))
        _ = storage.initialize(from: fields)
        self.fields = UnsafeBufferPointer(rebasing: storage[..<fields.count])
        let largest = fields.lazy.map(\.number).filter { $0 <= Self.maximumDense }.max() ?? 0
        dense = .allocate(capacity: largest + 1)
        dense.initialize(repeating: -1)
        for (place, field) in fields.enumerated() where field.number <= largest { dense[field.number] = Int16(place) }
    }

    @inline(__always)
    func place(of number: Int) -> Int? {
        if number < dense.count {
            let place = Int(dense[number])
            return place < 0 ? nil : place
        }
        return fields.firstIndex { $0.number == number }
    }
}

/// A field as it is written.
struct ProtobufField {
    typealias Pointer = UnsafePointer<ProtobufField>

    enum Form: UInt8 {
        case varint, fixed32, fixed64, text, bytes, date, message, map, repeated

        /// Those that are put together when they occur several times.
        var isMessage: Bool { self == .message || self == .date || self == .map }
    }

    let name: String
    let number: Int
    let form: Form
    /// The number and how the value is written; 0 for a value in a packed list, which has none.
    let tag: UInt32
    /// Whether it is written even when it is zero: it can be absent, or is part of a list.
    let writesZero: Bool
    let isOptional: Bool
    /// What a `.proto` says of the value, or of the values in a list.
    let schema: TypeSchema
    /// Of a message, and of the entries of a map.
    let message: ProtobufShape.Pointer?
    /// The values of a list, with and without a tag.
    let element: Pointer?
    let packed: Pointer?

    /// What follows the number on the wire: 0, 1, 2 or 5.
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
