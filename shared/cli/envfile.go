package cli

import "apiproxy.internal/shared/cli/internal/envfile"

// EnvFile is a .env file, which need not exist.
type EnvFile = envfile.File

// FindEnvFile returns the .env of a configuration in dir, so that all programs read the same one.
func FindEnvFile(dir string) *EnvFile { return envfile.Find(dir) }
