// `WallClock` is part of this module's API too. The export makes its members visible.
@_exported public import ApusRuntime

public typealias WallClock = ApusRuntime.WallClock
package typealias WorkLanes = BlockingQueue
