// Command hold opens a file, prints a line, and exits without closing the file when its input ends.
//
// Usage: hold FILE [SQL]
package main

import (
	"fmt"
	"io"
	"log"
	"os"
	"runtime"

	"github.com/ncruces/go-sqlite3"
)

func open(path string, sql ...string) (io.Closer, error) {
	if len(sql) == 0 {
		return os.Open(path)
	}
	db, err := sqlite3.Open(path)
	if err != nil {
		return nil, err
	}
	return db, db.Exec(sql[0])
}

func main() {
	f, err := open(os.Args[1], os.Args[2:]...)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("ready")
	io.Copy(io.Discard, os.Stdin)
	runtime.KeepAlive(f)
}
