// Command hold opens a file, prints a line, and exits when its input ends.
package main

import (
	"fmt"
	"io"
	"log"
	"os"
)

func main() {
	f, err := os.Open(os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	defer f.Close()
	fmt.Println("ready")
	io.Copy(io.Discard, os.Stdin)
}
