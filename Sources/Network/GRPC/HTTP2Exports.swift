// This module's API uses the HTTP/2 types below. The re-export lets callers use them without importing ApusHTTP.
@_exported public import ApusHTTP

public typealias HTTP2CloseReason = ApusHTTP.HTTP2CloseReason
public typealias HTTP2Configuration = ApusHTTP.HTTP2Configuration
public typealias HTTP2Connection = ApusHTTP.HTTP2Connection
public typealias HTTP2ErrorCode = ApusHTTP.HTTP2ErrorCode
public typealias HTTP2Event = ApusHTTP.HTTP2Event
public typealias HTTP2Failure = ApusHTTP.HTTP2Failure
public typealias HTTP2Headers = ApusHTTP.HTTP2Headers
public typealias HTTP2Limits = ApusHTTP.HTTP2Limits
public typealias HTTP2Name = ApusHTTP.HTTP2Name
public typealias HTTP2OpenRefusal = ApusHTTP.HTTP2OpenRefusal
public typealias HTTP2PeerSettings = ApusHTTP.HTTP2PeerSettings
public typealias HTTP2Role = ApusHTTP.HTTP2Role
public typealias HTTP2SendResult = ApusHTTP.HTTP2SendResult
public typealias HTTP2Stream = ApusHTTP.HTTP2Stream
public typealias HTTP2Template = ApusHTTP.HTTP2Template
