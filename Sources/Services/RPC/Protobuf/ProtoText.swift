import SwiftProtobuf

enum ProtoText {
    static func print(_ file: Google_Protobuf_FileDescriptorProto) -> String {
        var text = "syntax = \"proto3\";\n"
        if !file.package.isEmpty { text += "\npackage \(file.package);\n" }
        if !file.dependency.isEmpty { text += "\n" + file.dependency.map { "import \"\($0)\";\n" }.joined() }
        for service in file.service { text += "\n" + print(service, file.package) }
        for message in file.messageType { text += "\n" + print(message, file.package) }
        for kind in file.enumType {
            text += "\nenum \(kind.name) {\n"
            text += kind.value.map { "  \($0.name) = \($0.number);\n" }.joined() + "}\n"
        }
        return text
    }

    private static func print(_ service: Google_Protobuf_ServiceDescriptorProto, _ package: String) -> String {
        var text = "service \(service.name) {\n"
        for method in service.method {
            let (input, output) = (method.clientStreaming ? "stream " : "", method.serverStreaming ? "stream " : "")
            let (taken, given) = (short(method.inputType, package), short(method.outputType, package))
            text += "  rpc \(method.name)(\(input)\(taken)) returns (\(output)\(given))"
            switch method.options.idempotencyLevel {
            case .noSideEffects: text += " {\n    option idempotency_level = NO_SIDE_EFFECTS;\n  }\n"
            case .idempotent: text += " {\n    option idempotency_level = IDEMPOTENT;\n  }\n"
            default: text += ";\n"
            }
        }
        return text + "}\n"
    }

    private static func print(_ message: Google_Protobuf_DescriptorProto, _ package: String) -> String {
        guard !message.field.isEmpty else { return "message \(message.name) {}\n" }
        func type(of field: Google_Protobuf_FieldDescriptorProto) -> String {
            guard field.type == .message || field.type == .enum else { return scalar(field.type) }
            return short(field.typeName, package, besides: message.nestedType.map(\.name))
        }
        var text = "message \(message.name) {\n"
        for field in message.field {
            let entry = message.nestedType.first { field.typeName.hasSuffix(".\(message.name).\($0.name)") }
            if let entry {
                text += "  map<\(type(of: entry.field[0])), \(type(of: entry.field[1]))>"
            } else {
                text += field.label == .repeated ? "  repeated " : field.proto3Optional ? "  optional " : "  "
                text += type(of: field)
            }
            text += " \(field.name) = \(field.number)"
            // `jsonName` is the Swift property's name. Declare it if protoc would derive a different JSON name.
            if field.jsonName != camel(field.name) { text += " [json_name = \(quoted(field.jsonName))]" }
            text += ";\n"
        }
        return text + "}\n"
    }

    /// Returns a type name relative to the package, or fully qualified if that would be ambiguous.
    private static func short(_ name: String, _ package: String, besides nested: [String] = []) -> String {
        let own = package.isEmpty ? "." : ".\(package)."
        let rest = name.dropFirst(own.count)
        if name.hasPrefix(own), !rest.contains("."), !nested.contains(String(rest)) { return String(rest) }
        let isPlain = name.hasPrefix(".google.") && !package.split(separator: ".").contains("google")
        return isPlain ? String(name.dropFirst()) : name
    }

    private static func scalar(_ type: Google_Protobuf_FieldDescriptorProto.TypeEnum) -> String {
        switch type {
        case .bool: "bool"
        case .int32: "int32"
        case .int64: "int64"
        case .uint32: "uint32"
        case .uint64: "uint64"
        case .float: "float"
        case .double: "double"
        case .bytes: "bytes"
        default: "string"
        }
    }

    private static func quoted(_ text: String) -> String {
        "\"" + text.replacing("\\", with: "\\\\").replacing("\"", with: "\\\"").replacing("\n", with: "\\n") + "\""
    }

    /// Converts a name to ASCII letters, digits and underscores, without a leading digit.
    static func identifier(_ name: String) -> String {
        var text = String(name.unicodeScalars.map { isPlain($0) ? Character($0) : "_" })
        if text.first?.isNumber ?? true { text = "_" + text }
        return text
    }

    private static func isPlain(_ scalar: Unicode.Scalar) -> Bool {
        scalar.isASCII && (scalar.properties.isAlphabetic || scalar == "_" || ("0"..."9").contains(scalar))
    }

    /// Derives a JSON name as protoc does: removes each underscore and capitalizes the next letter.
    static func camel(_ name: String, isUpper: Bool = false) -> String {
        var text = ""
        var isNext = isUpper
        for character in name {
            if character == "_" {
                isNext = true
            } else {
                text += isNext ? character.uppercased() : String(character)
                isNext = false
            }
        }
        return text
    }

    static func upperSnake(_ name: String) -> String {
        var text = ""
        var last: Character = "_"
        for character in identifier(name) {
            if character.isUppercase, last != "_", !last.isUppercase { text += "_" }
            text += character.uppercased()
            last = character
        }
        return text
    }
}
