// Sends random numbers at random times, while another goroutine counts what arrives. See scripts/replay-languages.
// With GOSSIP=print, it also logs each message. With GOSSIP=spin, a goroutine never yields.
package main

import (
	"fmt"
	"log"
	"math/rand"
	"net"
	"os"
	"time"
)

func spin() {
	for {
	}
}

func main() {
	socket, err := net.Dial("udp", "127.0.0.1:"+os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	post := func(dst, kind, text string) {
		fmt.Fprintf(socket, `{"src": %q, "dst": %q, "leader": "FFFF", "type": %q, "text": %q}`, os.Args[2], dst, kind, text)
	}
	post("FFFF", "hello", "")
	if os.Getenv("GOSSIP") == "spin" {
		go spin()
	}

	sizes := make(chan int)
	go func() {
		for buffer := make([]byte, 65535); ; {
			size, _ := socket.Read(buffer)
			sizes <- size
		}
	}()
	peers := map[string]bool{}
	for _, peer := range os.Args[3:] {
		peers[peer] = true
	}
	for received := 0; ; {
		select {
		case size := <-sizes:
			received += size
		case <-time.After(time.Duration(100+rand.Intn(100)) * time.Millisecond):
			for peer := range peers { // in random order
				go post(peer, "gossip", fmt.Sprint(received, rand.Int(), time.Now().UnixNano()))
				break
			}
		}
		if os.Getenv("GOSSIP") == "print" {
			log.Println("received", received)
		}
	}
}
