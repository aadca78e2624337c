package cli

import (
	"errors"
	"flag"
	"strconv"
)

// Switch adds a boolean flag whose default depends on other settings. It sets on if the flag is given as
// true, off if it is given as false, and neither otherwise.
func Switch(fs *flag.FlagSet, name, usage string, on, off *bool) {
	fs.BoolFunc(name, usage, func(text string) error {
		value, err := strconv.ParseBool(text)
		if err != nil {
			return errNoBoolean
		}
		*on, *off = value, !value
		return nil
	})
}

// errNoBoolean leaves out the value, because secrets turn up in variables.
var errNoBoolean = errors.New("switches are true or false")
