package commands

import (
	"os"
	"os/user"
	"strconv"
)

// serviceGroup is that of the Debian package's service. It is a variable for the tests.
var serviceGroup = "api-proxy"

// protectKeys takes away other users' rights to a .env. The service still reads it, through its group.
func (a *app) protectKeys(env string, forService bool) {
	info, err := os.Stat(env)
	if err != nil || !info.Mode().IsRegular() { // A folder named .env is usually a virtual environment of Python.
		return
	}
	mode := info.Mode().Perm() &^ 0o007
	if forService {
		if err := giveToService(env); err != nil {
			a.warn("the service may be unable to read %s: %v; run: chgrp %s %[1]s && chmod 640 %[1]s", env, err, serviceGroup)
		} else {
			mode |= 0o040
		}
	}
	if mode == info.Mode().Perm() {
		return
	}
	if err := os.Chmod(env, mode); err != nil {
		a.warn("cannot set the rights to the keys: %v; run: chmod %o %s", err, mode, shellWord(env))
	} else if info.Mode()&0o004 != 0 {
		a.warn("every user of this machine could read the keys in %s; now only its owner and group can", env)
	}
}

func giveToService(path string) error {
	group, err := user.LookupGroup(serviceGroup)
	if err != nil {
		return err
	}
	id, err := strconv.Atoi(group.Gid)
	if err != nil {
		return err
	}
	return os.Chown(path, -1, id)
}
