package wire

// GlobalLimit names the limit of all requests together.
//
// Deprecated: use config.GlobalLimit.
const GlobalLimit = "global"

// ProviderLimit names the limit of one provider.
//
// Deprecated: use config.ProviderLimit.
func ProviderLimit(provider string) string { return "per_provider/" + provider }

// UsageBucket is the bucket in which the first release stored reports.
//
// Deprecated: reports are not stored; subscribe to [ReportSubjects].
const UsageBucket = "usage"
