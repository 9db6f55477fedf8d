import ApusEtcdAPI
import ApusPrimitives

extension EtcdPermission {
    init(_ permission: AuthPermission) {
        self.init()
        key = permission.key.data
        rangeEnd = permission.rangeEnd.data
        permType = TypeEnum(rawValue: Int(permission.kind.rawValue)) ?? .UNRECOGNIZED(Int(permission.kind.rawValue))
    }
}

extension AuthPermission {
    init(_ permission: EtcdPermission) {
        self.init(
            kind: Kind(rawValue: UInt8(exactly: permission.permType.rawValue) ?? .max), key: Bytes(permission.key),
            rangeEnd: Bytes(permission.rangeEnd))
    }
}
