import Foundation

/// google.protobuf.Type as plain Swift.
struct ProtobufSample: Codable, Equatable {
    struct Field: Codable, Equatable {
        enum CodingKeys: Int, CodingKey {
            case kind = 1
            case cardinality, number, name
            case typeURL = 6
            case oneofIndex, packed, options, jsonName, defaultValue
        }
        var kind: Int32 = 0
        var cardinality: Int32 = 0
        var number: Int32 = 0
        var name = ""
        var typeURL = ""
        var oneofIndex: Int32 = 0
        var packed = false
        var options: [Option] = []
        var jsonName = ""
        var defaultValue = ""
    }

    struct Option: Codable, Equatable {
        struct Content: Codable, Equatable {
            var typeURL = ""
            var value = Data()
        }
        var name = ""
        var value: Content?
    }

    struct Context: Codable, Equatable { var fileName: String }

    enum CodingKeys: Int, CodingKey {
        case name = 1
        case fields, oneofs, options, sourceContext, syntax, edition
    }

    var name = ""
    var fields: [Field] = []
    var oneofs: [String] = []
    var options: [Option] = []
    var sourceContext: Context?
    var syntax: Int32 = 0
    var edition = ""
}
