import SwiftProtobuf

/// Generates the `.proto` files that gRPC clients in other languages need, and descriptors for reflection.
///
///     let files = try ProtoFiles([arith])
///     print(files.texts["services.proto"]!)
///     let reflection = try GRPCReflection(services: [GRPCService(arith)], descriptors: [files.descriptors])
public struct ProtoFiles: Sendable {
    /// The text of each file by name. Each package has one file; services without a package are in `services.proto`.
    public let texts: [String: String]
    /// A serialized `google.protobuf.FileDescriptorSet` of these files and their imports.
    public let descriptors: [UInt8]

    /// Generates the files for `services`.
    /// - Parameter imported: serialized FileDescriptorSets that describe the protoc-generated messages that `services`
    ///   use. Create them with `protoc --include_imports --descriptor_set_out=FILE …`.
    /// - Throws: `TypeSchema.Unknown` if protobuf cannot represent a type, or `imported` lacks a generated message.
    public init(_ services: [RPCService], importing imported: [[UInt8]] = []) throws {
        var others: [Google_Protobuf_FileDescriptorProto] = []
        for bytes in imported { others += try Google_Protobuf_FileDescriptorSet(serializedBytes: bytes).file }
        var files: [Google_Protobuf_FileDescriptorProto] = []
        for (package, services) in Dictionary(grouping: services, by: \.package).sorted(by: { $0.key < $1.key }) {
            var builder = ProtoFileBuilder(package: package, services: services, imported: others)
            files.append(try builder.file(services))
        }
        texts = Dictionary(uniqueKeysWithValues: files.map { ($0.name, ProtoText.print($0)) })
        if !others.contains(where: { $0.name == ProtoTimestamp.file.name }) { others.append(ProtoTimestamp.file) }
        descriptors = try Google_Protobuf_FileDescriptorSet.with { $0.file = others + files }.serializedBytes()
    }
}

extension RPCService {
    fileprivate var package: String { name.lastIndex(of: ".").map { String(name[..<$0]) } ?? "" }
}

/// The descriptor of google.protobuf.Timestamp. It must equal the official one, which clients may also have loaded.
enum ProtoTimestamp {
    static let name = ".google.protobuf.Timestamp"
    static let file = Google_Protobuf_FileDescriptorProto.with { file in
        file.name = "google/protobuf/timestamp.proto"
        file.package = "google.protobuf"
        file.syntax = "proto3"
        file.messageType = [
            .with {
                $0.name = "Timestamp"
                $0.field = [field("seconds", 1, .int64), field("nanos", 2, .int32)]
            }
        ]
        file.options = .with {
            $0.javaPackage = "com.google.protobuf"
            $0.javaOuterClassname = "TimestampProto"
            $0.javaMultipleFiles = true
            $0.goPackage = "google.golang.org/protobuf/types/known/timestamppb"
            $0.ccEnableArenas = true
            $0.objcClassPrefix = "GPB"
            $0.csharpNamespace = "Google.Protobuf.WellKnownTypes"
        }
    }

    private static func field(
        _ name: String, _ number: Int32, _ type: Google_Protobuf_FieldDescriptorProto.TypeEnum
    ) -> Google_Protobuf_FieldDescriptorProto {
        .with {
            $0.name = name
            $0.number = number
            $0.type = type
            $0.label = .optional
            $0.jsonName = name
        }
    }
}
