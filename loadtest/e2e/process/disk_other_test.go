//go:build !linux

package process

import "errors"

func mountSmallDisk(string) error {
	return errors.ErrUnsupported
}
