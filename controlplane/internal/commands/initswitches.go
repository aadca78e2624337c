package commands

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"apiproxy.internal/shared/cli"
)

// securitySwitch is a stricter behaviour that init turns on only for new installations.
type securitySwitch struct{ variable, comment string }

var securitySwitches = []securitySwitch{
	{"APIPROXY_BIND_KEYS", "API Proxy sends a key only to its provider, or where its configuration file says."},
	{"APIPROXY_REFUSE_WEB_PAGES", "API Proxy refuses requests from web pages that proxy.cors does not list."},
}

// switchLines is the text for .env that turns the switches on.
func switchLines(switches []securitySwitch) string {
	var text strings.Builder
	for _, s := range switches {
		text.WriteString("\n# " + s.comment + "\n" + s.variable + "=true\n")
	}
	return text.String()
}

// addSwitches appends the missing switches to a .env that existed before init, and returns the added
// assignments. If an installation already uses the file, it only warns: a switch could stop its requests.
func (a *app) addSwitches(env *cli.EnvFile, configFile, dataDir string) (added []string) {
	inFile, err := env.Read()
	missing := slices.DeleteFunc(slices.Clone(securitySwitches), func(s securitySwitch) bool {
		_, isInFile := inFile[s.variable]
		value, _ := a.Lookup(s.variable)
		return isInFile || value != ""
	})
	if len(missing) == 0 {
		return nil
	}
	for _, s := range missing {
		added = append(added, s.variable+"=true")
	}
	switch {
	case err != nil: // The file could not be read.
	case exists(dataDir), hasInstallation(filepath.Dir(env.Path), configFile):
		err = errors.New("an existing installation uses it")
	default:
		err = appendText(env.Path, switchLines(missing))
	}
	if err != nil {
		a.warn("%s is unchanged: %v. To protect your keys, set %s", env.Path, err, strings.Join(added, " and "))
		return nil
	}
	return added
}

// hasInstallation reports whether dir has the Compose files, a data directory of "apiproxy run", or
// a configuration with the default name that is not newFile.
func hasInstallation(dir, newFile string) bool {
	entries, _ := os.ReadDir(dir) // A folder that cannot be listed shows no installation.
	hasData := slices.ContainsFunc(entries, func(e os.DirEntry) bool {
		return strings.HasSuffix(e.Name(), "-data") && exists(filepath.Join(dir, e.Name(), "controller"))
	})
	defaultFile, _ := filepath.Abs(filepath.Join(dir, defaultConfigFile))
	hasOtherConfig := defaultFile != newFile && exists(defaultFile)
	return hasData || hasOtherConfig || exists(filepath.Join(dir, "deploy", "compose.ha.yml"))
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

func appendText(path, text string) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	return errors.Join(err, f.Close())
}
