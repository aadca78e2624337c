package keybinding

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/files/durable"
)

// Refusal is a secret that a setting must not use.
type Refusal struct {
	// Path is providers.NAME, callers.NAME, proxy.egress_proxy or tracing.
	Path string
	// Reason has the line that permits the use. It contains no secret.
	Reason string

	secret config.SecretRef // See use.disables.
}

// Refusals are in the order of the document's names.
type Refusals []Refusal

// Reason returns why the setting at path must not be used with these secrets, which may be nil.
// It is empty if the use is permitted.
func (all Refusals) Reason(path string, secrets ...*config.SecretRef) string {
	var reasons []string
	for _, r := range all {
		if r.Path == path && (r.secret == config.SecretRef{} || slices.Contains(present(secrets...), r.secret)) {
			reasons = append(reasons, r.Reason)
		}
	}
	return strings.Join(slices.Compact(reasons), "; ")
}

// refuse names all missing origins of a secret in each of its refusals, so that one line ends them.
func (p *Policy) refuse(uses []use) (all Refusals) {
	refused := slices.DeleteFunc(uses, func(u use) bool { return p.permits(u.transfer) })
	missing := map[config.SecretRef]origins{}
	for _, u := range refused {
		if !slices.Contains(missing[u.secret], u.to) {
			missing[u.secret] = append(missing[u.secret], u.to)
		}
	}
	reasons := map[config.SecretRef]string{}
	for secret, hosts := range missing {
		reasons[secret] = p.explain(secret, hosts)
	}
	for _, u := range refused {
		r := Refusal{Path: u.path, Reason: reasons[u.secret], secret: u.disables}
		if !slices.Contains(all, r) {
			all = append(all, r)
		}
	}
	return all
}

func (p *Policy) explain(secret config.SecretRef, missing origins) string {
	name := p.printableName(secret)
	if p.isProgramSecret(secret) {
		return name + " is not permitted, because it belongs to API Proxy itself; name another variable or file"
	}
	cause := fmt.Sprintf("%s is not permitted for %s", name, missing)
	listed := p.listedHosts(secret)
	if i := slices.Index(listed, invalid); i >= 0 { // Its text is left out, because it could be the key.
		cause += fmt.Sprintf(", and entry %d of its list is neither a host nor an http or https URL", i+1)
	}
	if p.hasFile && p.inFile == nil {
		cause += ", and the node's configuration file cannot be used (correct that first)"
	}
	if secret.File != "" {
		return fmt.Sprintf("%s; to permit it, add the line %s to %s%s", cause, missing, name, fileSuffix)
	}
	hosts := append(slices.DeleteFunc(listed, func(o origin) bool { return o == invalid }), missing...)
	return fmt.Sprintf("%s; to permit it, set %s%s=%s", cause, name, variableSuffix, hosts)
}

// printableName hides a name that may be the secret itself, written into the wrong field.
func (p *Policy) printableName(secret config.SecretRef) string {
	if secret.File != "" {
		isPath := filepath.IsAbs(secret.File) || filepath.Ext(secret.File) != "" || durable.Exists(secret.File)
		if !isPath || config.LooksLikeKey(secret.File) {
			return "FILE"
		}
		return secret.File
	}
	value, _ := p.lookup(secret.Env)
	isName := secret.Env == strings.ToUpper(secret.Env) && !config.LooksLikeKey(secret.Env)
	if value == "" && !isName {
		return "NAME"
	}
	return secret.Env
}
