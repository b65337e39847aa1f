// The load of mqtt_bench.ts. It runs one workload and prints its result as a number.
package main

import (
	"crypto/rand"
	"flag"
	"fmt"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const buffer = 64 * 1024

var (
	servers     = flag.String("servers", "", "host:port of each node, separated by commas")
	authority   = flag.String("authority", "", "a CA file, which turns TLS on")
	qos         = flag.Int("qos", 1, "0 or 1")
	publishers  = flag.Int("publishers", 1, "")
	subscribers = flag.Int("subscribers", 1, "each gets every message")
	window      = flag.Int("window", 1, "a publisher's messages in flight")
	warmUp      = flag.Duration("warm", 12*time.Second, "")
	duration    = flag.Duration("duration", 3*time.Second, "")
	sessions    = flag.Int("sessions", 0, "measures this many persistent sessions instead")
)

func address(i int) string {
	all := strings.Split(*servers, ",")
	return all[i%len(all)]
}

// throughput returns the messages per second that the slowest subscriber has received and acknowledged.
func throughput() float64 {
	name := fmt.Sprint("bench", os.Getpid())
	received := make([]atomic.Int64, *subscribers)
	slowest := func() int64 {
		least := received[0].Load()
		for i := range received {
			least = min(least, received[i].Load())
		}
		return least
	}
	for i := range received {
		c := connect(address(i+1), fmt.Sprint(name, "s", i), *qos == 0, buffer)
		c.subscribe(name, byte(*qos))
		go func() {
			for ; ; received[i].Add(1) {
				if body := c.expect(publish); *qos == 1 {
					c.write(puback<<4, body[2+len(name):4+len(name)])
				}
			}
		}()
	}
	// nats-server's interest needs a moment to reach its other nodes.
	time.Sleep(500 * time.Millisecond)
	var sent atomic.Int64
	for i := range *publishers {
		go produce(connect(address(i), fmt.Sprint(name, "p", i), true, buffer), text(name), func() bool {
			// A publisher that ran ahead would measure the queue, or make a broker drop messages.
			if sent.Load()-slowest() > 20_000 {
				return false
			}
			sent.Add(1)
			return true
		})
	}
	time.Sleep(*warmUp)
	before := slowest()
	time.Sleep(*duration)
	return float64(slowest()-before) / duration.Seconds()
}

func produce(c *client, topic []byte, admit func() bool) {
	noise := make([]byte, 1<<20)
	rand.Read(noise)
	for n := 0; ; n++ {
		for !admit() {
			must(c.out.Flush())
			time.Sleep(time.Millisecond)
		}
		payload := noise[n*128%len(noise):][:128]
		if *qos == 0 {
			c.write(publish<<4, topic, payload)
			continue
		}
		id := n%65535 + 1
		c.write(publish<<4|2, topic, []byte{byte(id >> 8), byte(id)}, payload)
		if n+1 >= *window {
			c.expect(puback)
		}
	}
}

// reconnect creates the sessions, prints the seconds in which all connect again, and keeps them connected.
func reconnect() {
	clients := make([]*client, *sessions)
	inParallel := func(work func(i int)) {
		var next atomic.Int64
		var group sync.WaitGroup
		for range 100 {
			group.Add(1)
			go func() {
				defer group.Done()
				for i := int(next.Add(1)) - 1; i < len(clients); i = int(next.Add(1)) - 1 {
					work(i)
				}
			}()
		}
		group.Wait()
	}
	inParallel(func(i int) {
		c := connect(address(i), fmt.Sprint("device", i), false, 256)
		c.subscribe(fmt.Sprint("devices/", i), 1)
		c.disconnect()
	})
	time.Sleep(2 * time.Second)
	start := time.Now()
	inParallel(func(i int) {
		if clients[i] = connect(address(i), fmt.Sprint("device", i), false, 256); !clients[i].present {
			must(fmt.Errorf("session %d is lost", i))
		}
	})
	fmt.Fprintln(os.Stderr, "reconnected in", time.Since(start).Seconds())
	time.Sleep(time.Hour)
	clients[0].disconnect()
}

func main() {
	flag.Parse()
	if *sessions > 0 {
		reconnect()
	} else {
		fmt.Fprintln(os.Stderr, "messages per second:", throughput())
	}
}
