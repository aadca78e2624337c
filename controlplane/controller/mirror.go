package controller

import (
	"context"
	"path/filepath"
	"sync"
	"time"

	"apiproxy.internal/controlplane/internal/configstore"
	"apiproxy.internal/shared/wire"
)

// mirrorEvery is how often the file copy follows the store. Nodes know what it lacks.
const mirrorEvery = time.Second / 2

func (c *Controller) storeOptions() configstore.Options {
	return configstore.Options{
		Bucket: c.broker.Bucket(wire.ConfigBucket), Periods: c.broker.Bucket(wire.PeriodsBucket),
		DataDir: filepath.Clean(c.options.DataDir), Now: time.Now, Log: c.log, Cluster: c.options.ClusterID,
	}
}

// follow keeps the file copy up to date until this controller has the lock.
func (c *Controller) follow(ctx context.Context) error {
	store, err := configstore.Follow(c.storeOptions())
	if err == nil {
		err = c.returnCredits(ctx)
	}
	if err != nil {
		return err
	}
	var mirrors sync.WaitGroup
	defer mirrors.Wait()
	following, stop := context.WithCancel(ctx)
	defer stop()
	mirrors.Go(func() { c.mirror(following, wire.ConfigBucket, store.Mirror) })
	mirrors.Go(func() { c.mirror(following, wire.PeriodsBucket, store.MirrorPeriods) })
	return c.takeLock(ctx)
}

// mirror calls update whenever a bucket has changed, until ctx ends.
func (c *Controller) mirror(ctx context.Context, bucket string, update func(context.Context) error) {
	var copied time.Time
	for pause, failed := mirrorEvery, false; ; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
		pause = mirrorEvery
		changed, err := within(ctx, c.broker.Bucket(bucket).Changed)
		if err != nil || changed.Equal(copied) {
			continue // an unavailable store is reported elsewhere
		}
		began := time.Now()
		if err = update(ctx); err == nil {
			copied, pause = changed, min(max(pause, 10*time.Since(began)), 10*mirrorEvery) // thousands of windows take a while
		} else if !failed && ctx.Err() == nil {
			c.log.Warn("config.json is not up to date; retrying", "error", err.Error())
		}
		failed = err != nil
	}
}
