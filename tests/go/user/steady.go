package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	steadyRounds   = 500
	steadyInterval = 40 * time.Millisecond
)

// steady puts and gets at a fixed rate. Before the errors it prints three numbers: the failed calls, the milliseconds between the
// beginnings of the first and the last of them, and the longest time from the response to a put until all watches had it.
func steady(client *clientv3.Client) func(*calls) {
	seen, put := startWatches(client), clientv3.OpPut("user/large", value(*size))
	return func(all *calls) {
		var failed []time.Duration
		var longest time.Duration
		for round := range time.Duration(steadyRounds) {
			for _, op := range []clientv3.Op{put, clientv3.OpGet(watchedKey), clientv3.OpPut(watchedKey, "")} {
				all.Go(func() {
					ctx, cancel := context.WithTimeout(context.Background(), timeout)
					defer cancel()
					response, err := client.Do(ctx, op)
					answered := time.Now()
					if err == nil && op.IsPut() && string(op.KeyBytes()) == watchedKey {
						seen.silent(response.Put().Header.Revision)
					}
					all.lock.Lock()
					defer all.lock.Unlock()
					longest = max(longest, time.Since(answered))
					if err != nil {
						failed = append(failed, round*steadyInterval)
					}
				})
			}
			time.Sleep(steadyInterval)
		}
		all.Wait()
		var span time.Duration
		if len(failed) > 0 {
			span = slices.Max(failed) - slices.Min(failed)
		}
		fmt.Println(len(failed), span.Milliseconds(), longest.Milliseconds())
	}
}
