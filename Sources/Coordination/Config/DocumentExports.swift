// The released API has these names in this module. The API check does not follow a package import.
@_exported public import ApusDocuments

package typealias ConfigNode = ApusDocuments.ConfigNode
package typealias PolicyError = ApusDocuments.PolicyError
package typealias PolicyFields = ApusDocuments.PolicyFields
package typealias PolicyNode = ApusDocuments.PolicyNode
package typealias PolicyText = ApusDocuments.PolicyText
package typealias YAMLDocuments = ApusDocuments.YAMLDocuments
