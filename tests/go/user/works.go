package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
)

const (
	manyKeys = 40_000
	// Below the servers' limits.
	txnOps, txnBytes = 125, 1_000_000
)

// Each writes the keys that it needs, and returns its work.
var works = map[string]func(*clientv3.Client) func(*calls){
	"daily":     daily,
	"steady":    steady,
	"gets":      gets,
	"delete":    largeDelete,
	"downloads": downloads,
	"puts": func(client *clientv3.Client) func(*calls) {
		data := value(*size)
		return burst(client, func(n int) clientv3.Op { return clientv3.OpPut(name(n), data) })
	},
	"import": func(client *clientv3.Client) func(*calls) {
		data := value(*size / txnOps)
		return burst(client, func(n int) clientv3.Op { return batch(n*txnOps, txnOps, data) })
	},
	"takes": func(client *clientv3.Client) func(*calls) {
		fill(client, *count, *size)
		return burst(client, func(n int) clientv3.Op { return clientv3.OpDelete(name(n), clientv3.WithPrevKV()) })
	},
	"swaps": func(client *clientv3.Client) func(*calls) {
		data := value(*size)
		return burst(client, func(int) clientv3.Op { return clientv3.OpPut(name(0), data, clientv3.WithPrevKV()) })
	},
	"heads": func(client *clientv3.Client) func(*calls) {
		return overManyKeys(client, nil, clientv3.OpGet("/data/", clientv3.WithPrefix(), clientv3.WithLimit(2)))
	},
	"creates": func(client *clientv3.Client) func(*calls) {
		fill(client, 1, txnBytes)
		return burst(client, func(n int) clientv3.Op {
			absent := clientv3.Compare(clientv3.Version(name(n+1)), "=", 0)
			return clientv3.OpTxn([]clientv3.Cmp{absent}, []clientv3.Op{clientv3.OpPut(name(n+1), "value")}, []clientv3.Op{clientv3.OpGet(name(0))})
		})
	},
	"guards": func(client *clientv3.Client) func(*calls) {
		unchanged := clientv3.Compare(clientv3.Version("/data/"), "<", 2).WithPrefix()
		return overManyKeys(client, []clientv3.Cmp{unchanged}, clientv3.OpGet(name(0)))
	},
}

func name(number int) string {
	return fmt.Sprintf("/data/keys/%07d", number)
}

func value(size int) string {
	bytes := make([]byte, size)
	must(rand.Read(bytes))
	return string(bytes)
}

func batch(first, keys int, data string) clientv3.Op {
	var puts []clientv3.Op
	for number := range keys {
		puts = append(puts, clientv3.OpPut(name(first+number), data))
	}
	return clientv3.OpTxn(nil, puts, nil)
}

func fill(client *clientv3.Client, keys, size int) {
	var writers sync.WaitGroup
	data, each := value(size), max(1, min(txnOps, txnBytes/size))
	permits := make(chan struct{}, max(2, min(32, 2*txnBytes/(each*size))))
	for first := 0; first < keys; first += each {
		permits <- struct{}{}
		writers.Go(func() {
			must(client.Do(context.Background(), batch(first, each, data)))
			<-permits
		})
	}
	writers.Wait()
}

func burst(client *clientv3.Client, op func(int) clientv3.Op) func(*calls) {
	return func(all *calls) {
		for number := range *count {
			all.Go(func() { all.do(client, *work, op(number)) })
		}
	}
}

func overManyKeys(client *clientv3.Client, compare []clientv3.Cmp, read clientv3.Op) func(*calls) {
	fill(client, manyKeys, 1)
	return burst(client, func(int) clientv3.Op {
		return clientv3.OpTxn(compare, []clientv3.Op{clientv3.OpPut("/last", "value"), read}, nil)
	})
}

// gets reads on new connections, whose flow control has yet to adapt. The client would hide the loss of one.
func gets(client *clientv3.Client) func(*calls) {
	fill(client, 1, *size)
	return func(all *calls) {
		for range 10 {
			var dials atomic.Int64
			fresh := dialling("127.0.0.1", func(plain net.Conn) net.Conn {
				dials.Add(1)
				return plain
			})
			burst(fresh, func(int) clientv3.Op { return clientv3.OpGet(name(0)) })(all)
			all.Wait()
			if dials.Load() > int64(len(fresh.Endpoints())) {
				all.note("gets", net.ErrClosed)
			}
			all.note("close", fresh.Close())
		}
	}
}

// largeDelete deletes many keys, while some workers each rewrite one of their own.
func largeDelete(client *clientv3.Client) func(*calls) {
	fill(client, manyKeys, 1)
	return func(all *calls) {
		var isDone atomic.Bool
		for number := range 20 {
			put := clientv3.OpPut(fmt.Sprintf("/worker/%d/state", number), value(40_000))
			all.Go(func() {
				for ; !isDone.Load(); time.Sleep(time.Duration(20+number) * time.Millisecond) {
					all.do(client, "put", put)
				}
			})
		}
		time.Sleep(time.Second)
		all.do(client, "delete", clientv3.OpDelete("/data/", clientv3.WithPrefix()))
		isDone.Store(true)
	}
}

// downloads reads while another caller receives long lists over slow links.
func downloads(client *clientv3.Client) func(*calls) {
	fill(client, 1000, 30_000)
	return func(all *calls) {
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()
		for range 4 {
			slow := dialling("127.0.0.2", func(plain net.Conn) net.Conn { return slowConn{plain} })
			go slow.Get(ctx, "/data/", clientv3.WithPrefix())
			time.Sleep(5 * pause)
		}
		for _, limit := range []int64{1, 10, 100} {
			all.do(client, "list", clientv3.OpGet("/data/", clientv3.WithPrefix(), clientv3.WithLimit(limit)))
		}
	}
}

// slowConn reads about a megabyte a second.
type slowConn struct{ net.Conn }

func (c slowConn) Read(buffer []byte) (int, error) {
	read, err := c.Conn.Read(buffer)
	time.Sleep(time.Duration(read) * time.Microsecond)
	return read, err
}

func dialling(source string, wrap func(net.Conn) net.Conn) *clientv3.Client {
	config, dialer := configuration(), net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(source)}}
	config.DialOptions = []grpc.DialOption{grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
		plain, err := dialer.DialContext(ctx, "tcp", strings.TrimPrefix(address, "http://"))
		return wrap(plain), err
	})}
	return must(clientv3.New(config))
}
