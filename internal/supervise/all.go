package supervise

import (
	"context"
	"errors"
)

// All runs tasks concurrently and waits for them. The first failure cancels the others; all errors are returned.
func All(ctx context.Context, tasks ...func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	errs := make([]error, len(tasks))
	work, ctx := Scope(ctx)
	defer work.Stop()
	for i, task := range tasks {
		work.Go(func() {
			if errs[i] = task(ctx); errs[i] != nil {
				cancel()
			}
		})
	}
	work.Wait()
	return errors.Join(errs...)
}
