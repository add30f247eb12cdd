// go-redis while slots move; see ../shards.mjs. Debian has no current go-redis, so server/scripts/clients does not
// run this. To build it, copy it to an empty directory, and run: go mod init counter && go mod tidy && go build
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"sync/atomic"

	"github.com/redis/go-redis/v9"
)

func expect(command redis.Cmder, actual, expected any) {
	if command.Err() != nil || actual != expected {
		log.Fatalf("expected %v: %v", expected, command)
	}
}

func main() {
	ctx := context.Background()
	client := redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{"127.0.0.1:" + os.Args[1]}})
	var hasEnded atomic.Bool
	go func() {
		io.Copy(io.Discard, os.Stdin)
		hasEnded.Store(true)
	}()
	for start := int64(0); !hasEnded.Load(); start += 4 {
		for tag := range 4 {
			key := fmt.Sprintf("count{%d}", tag)
			count := client.Incr(ctx, key)
			expect(count, count.Val(), start+1)
			script := client.Eval(ctx, "return redis.call('INCR', KEYS[1])", []string{key})
			expect(script, script.Val(), start+2)
			for n, batch := range []redis.Pipeliner{client.Pipeline(), client.TxPipeline()} {
				count = batch.Incr(ctx, key)
				batch.Exec(ctx)
				expect(count, count.Val(), start+3+int64(n))
			}
		}
		fmt.Println(start)
	}
}
