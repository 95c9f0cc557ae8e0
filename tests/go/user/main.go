// An application on etcd's client with its default settings. It prints an empty line when it is ready. For each line of
// its input it then does some work, and prints one line with the errors, separated by tabs.
package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"flag"
	"fmt"
	"log"
	"os"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// Longer than the servers wait, so that their own errors are seen.
const timeout = 8 * time.Second

var (
	work     = flag.String("work", "daily", "what it does")
	count    = flag.Int("count", 12, "the number of concurrent calls")
	size     = flag.Int("size", 100, "the bytes of a value")
	cert     = flag.String("cert", "", "the file of its certificate")
	key      = flag.String("key", "", "the file of the certificate's key")
	password = flag.String("password", "", "that of root")
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func configuration() clientv3.Config {
	config := clientv3.Config{Endpoints: flag.Args()}
	if *cert != "" {
		// SSL_CERT_FILE names the CA.
		config.TLS = &tls.Config{Certificates: []tls.Certificate{must(tls.LoadX509KeyPair(*cert, *key))}}
		config.Username, config.Password = "root", *password
	}
	return config
}

// calls collects the errors of concurrent calls.
type calls struct {
	sync.WaitGroup
	lock   sync.Mutex
	errors []string
}

func (c *calls) note(what string, err error) {
	if err != nil {
		c.lock.Lock()
		defer c.lock.Unlock()
		c.errors = append(c.errors, fmt.Sprintf("%s: %q", what, err))
	}
}

// try makes a call within the timeout.
func (c *calls) try(what string, call func(context.Context) error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	c.note(what, call(ctx))
}

func (c *calls) do(client *clientv3.Client, what string, op clientv3.Op) (response clientv3.OpResponse) {
	c.try(what, func(ctx context.Context) (err error) {
		response, err = client.Do(ctx, op)
		return err
	})
	return response
}

func main() {
	flag.Parse()
	run := works[*work](must(clientv3.New(configuration())))
	fmt.Println()
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		var all calls
		run(&all)
		all.Wait()
		fmt.Println(strings.Join(all.errors, "\t"))
	}
}
