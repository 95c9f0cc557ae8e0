// Command certificates lets the end-to-end suites ask Go's standard library.
//
//	certificates chains FILE                      judges each chain in the file
//	certificates server-names ADDRESS CERT KEY    connects with odd server names
package main

import (
	"errors"
	"fmt"
	"os"
)

func main() {
	err := errors.New("usage: certificates chains FILE | server-names ADDRESS CERT KEY")
	switch args := os.Args[1:]; {
	case len(args) == 2 && args[0] == "chains":
		err = judgeAll(args[1])
	case len(args) == 4 && args[0] == "server-names":
		err = tryServerNames(args[1], args[2], args[3])
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
