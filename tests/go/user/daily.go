package main

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

const (
	watchedKey = "user/watched"
	// Streams go to the members in turn.
	watchCount   = 6
	leaseSeconds = 30
	pause        = 100 * time.Millisecond
)

// daily keeps watches, a lease and a lock all the time. Its work is a few calls of each kind.
func daily(client *clientv3.Client) func(*calls) {
	session, seen := must(hold(context.Background(), client)), startWatches(client)
	return func(all *calls) {
		// Otherwise the length of the last outage would decide.
		client.ActiveConnection().ResetConnectBackoff()
		select {
		case <-session.Done():
			all.note("lease", errors.New("it has ended, and its lock with it"))
			all.try("grant", func(ctx context.Context) error {
				next, err := hold(ctx, client)
				if err == nil {
					session = next
				}
				return err
			})
		default:
		}
		for number := range *count {
			name := fmt.Sprint("user/", number)
			all.Go(func() { all.do(client, "put", clientv3.OpPut(name, "value")) })
			all.Go(func() { all.do(client, "get", clientv3.OpGet(name)) })
			all.Go(func() { all.do(client, "delete", clientv3.OpDelete(name)) })
			all.Go(func() { all.try("lock", concurrency.NewMutex(session, fmt.Sprint(name, "-", session.Lease())).Lock) })
			time.Sleep(pause)
		}
		if put := all.do(client, "put", clientv3.OpPut(watchedKey, "value")).Put(); put != nil {
			for range seen.silent(put.Header.Revision) {
				all.note("watch", errors.New("it is silent"))
			}
		}
	}
}

// hold takes a lock, and keeps its lease alive.
func hold(ctx context.Context, client *clientv3.Client) (*concurrency.Session, error) {
	lease, err := client.Grant(ctx, leaseSeconds)
	if err != nil {
		return nil, err
	}
	session := must(concurrency.NewSession(client, concurrency.WithLease(lease.ID)))
	return session, concurrency.NewMutex(session, fmt.Sprint("user/held-", lease.ID)).Lock(ctx)
}

// watches has the latest revision that each has seen.
type watches [watchCount]atomic.Int64

func startWatches(client *clientv3.Client) *watches {
	var seen watches
	for number := range seen {
		time.Sleep(pause)
		go follow(client, &seen[number])
	}
	return &seen
}

// follow watches on a stream of its own. Like kube-apiserver, it demands a leader, and begins anew after an error.
func follow(client *clientv3.Client, seen *atomic.Int64) {
	ctx := clientv3.WithRequireLeader(context.Background())
	watcher := clientv3.NewWatcher(client)
	for ; ; time.Sleep(pause) {
		for response := range watcher.Watch(ctx, watchedKey, clientv3.WithRev(seen.Load()+1)) {
			seen.Store(max(seen.Load(), response.CompactRevision-1))
			for _, event := range response.Events {
				seen.Store(event.Kv.ModRevision)
			}
		}
	}
}

// silent waits for a revision, and counts the watches that do not get it in time.
func (seen *watches) silent(revision int64) (silent int) {
	deadline := time.Now().Add(timeout)
	for number := range seen {
		for seen[number].Load() < revision && time.Now().Before(deadline) {
			time.Sleep(pause / 10)
		}
		if seen[number].Load() < revision {
			silent++
		}
	}
	return silent
}
