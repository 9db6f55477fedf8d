// The released API has this name in this module. The API check does not follow a package import.
@_exported public import ApusNet

package typealias PEMFile = ApusNet.PEMFile
