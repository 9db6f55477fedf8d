import ApusEtcdAPI

extension AlarmKind {
    init?(_ type: EtcdAlarmType) {
        switch type {
        case .nospace: self = .noSpace
        case .corrupt: self = .corrupt
        default: return nil
        }
    }
}

extension EtcdAlarmMember {
    init(_ alarm: AlarmTable.Alarm) {
        self.init()
        memberID = alarm.member
        self.alarm = alarm.kind == .noSpace ? .nospace : .corrupt
    }
}

extension AlarmTable.Alarm {
    /// The alarm as etcd lists it in a status response: in protobuf's compact text format, with a trailing space.
    var text: String {
        (member == 0 ? "" : "memberID:\(member) ") + "alarm:\(kind == .noSpace ? "NOSPACE" : "CORRUPT") "
    }
}
