// JetStream and core NATS workloads on this server and on nats-server, in turn, on warm servers. ../jetstream_bench.ts runs it.
package main

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"flag"
	"fmt"
	"log"
	"net"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	js "github.com/nats-io/nats.go/jetstream"
)

var ctx = context.Background()

func must[T any](v T, err error) T {
	if err != nil {
		log.Panic(err)
	}
	return v
}

// cluster is one side: one or three server processes.
type cluster struct {
	procs    []*exec.Cmd
	clients  []*nats.Conn
	ports    []int // for clients, then for routes
	dir      string
	replicas int
	serial   int
	filled   bool // the bucket has its keys
}

func freePorts(count int) (ports []int) {
	for range count {
		listener := must(net.Listen("tcp", "127.0.0.1:0"))
		defer listener.Close()
		ports = append(ports, listener.Addr().(*net.TCPAddr).Port)
	}
	return
}

func start(command string, nodes int, jetstreamOptions string) *cluster {
	c := &cluster{dir: must(os.MkdirTemp("", "jsbench")), replicas: nodes, ports: freePorts(2 * nodes)}
	tls := tlsBlock(c.dir)
	var routes []string
	for _, port := range c.ports[nodes:] {
		routes = append(routes, fmt.Sprintf("nats://127.0.0.1:%d", port))
	}
	for i := range nodes {
		conf := fmt.Sprintf("server_name: n%d\nlisten: 127.0.0.1:%d\n%s\njetstream { store_dir: \"%s/n%d\"\n%s }\n", i, c.ports[i], tls, c.dir, i, jetstreamOptions)
		if nodes > 1 {
			conf += fmt.Sprintf("cluster { name: bench, listen: 127.0.0.1:%d, routes: [%s]\n%s }\n", c.ports[nodes+i], strings.Join(routes, ", "), tls)
		}
		path := fmt.Sprintf("%s/n%d.conf", c.dir, i)
		must(0, os.WriteFile(path, []byte(conf), 0o600))
		words := append(strings.Split(command, "\n"), "-c", path)
		p := exec.Command(words[0], words[1:]...)
		must(0, p.Start())
		c.procs = append(c.procs, p)
	}
	for range 200 {
		time.Sleep(200 * time.Millisecond)
		if nc, err := c.connect(0); err == nil {
			wait, cancel := context.WithTimeout(ctx, time.Second)
			_, err = must(js.New(nc)).CreateStream(wait, js.StreamConfig{Name: "ready", Replicas: nodes})
			cancel()
			nc.Close()
			if err == nil {
				return c
			}
		}
	}
	c.stop()
	log.Panic("no JetStream from ", command)
	return nil
}

func (c *cluster) address(i int) string {
	return fmt.Sprintf("127.0.0.1:%d", c.ports[i%c.replicas])
}

func (c *cluster) stop() {
	for _, nc := range c.clients {
		nc.Close()
	}
	for _, p := range c.procs {
		p.Process.Kill()
		p.Wait()
	}
	os.RemoveAll(c.dir)
}

// cpu is the user and system time of all servers so far, in microseconds.
func (c *cluster) cpu() (total float64) {
	for _, p := range c.procs {
		stat := string(must(os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.Process.Pid))))
		fields := strings.Fields(stat[strings.LastIndex(stat, ")")+1:])
		total += 1e4 * float64(must(strconv.Atoi(fields[11]))+must(strconv.Atoi(fields[12])))
	}
	return
}

// client connects to node i, so that clients spread over the nodes as they do in production.
func (c *cluster) client(i int, options ...js.JetStreamOpt) js.JetStream {
	nc := must(c.connect(i))
	c.clients = append(c.clients, nc)
	return must(js.New(nc, options...))
}

func (c *cluster) stream(j js.JetStream, retention js.RetentionPolicy) (js.Stream, string) {
	c.serial++
	name := fmt.Sprint("s", c.serial)
	return must(j.CreateStream(ctx, js.StreamConfig{Name: name, Subjects: []string{name + ".>"}, Replicas: c.replicas, Retention: retention})), name + ".x"
}

// A workload prepares itself and returns the measured part, which returns the operations done and their latencies.
type workload func(c *cluster, d time.Duration) func() (int, []time.Duration)

// closedLoop has each of n clients repeat one operation.
func closedLoop(n int, prepare func(c *cluster, j js.JetStream) func(client, i int)) workload {
	return func(c *cluster, d time.Duration) func() (int, []time.Duration) {
		operations := make([]func(int, int), n)
		for i := range n {
			operations[i] = prepare(c, c.client(i))
		}
		return func() (int, []time.Duration) {
			var group sync.WaitGroup
			times := make([][]time.Duration, n)
			end := time.Now().Add(d)
			for client := range n {
				group.Go(func() {
					for i := 0; time.Now().Before(end); i++ {
						begun := time.Now()
						operations[client](client, i)
						times[client] = append(times[client], time.Since(begun))
					}
				})
			}
			group.Wait()
			all := slices.Concat(times...)
			return len(all), all
		}
	}
}

// noise is a payload that no server can compress.
func noise(size int) []byte {
	data := make([]byte, size)
	rand.Read(data)
	return data
}

// atLeader connects to the node that leads the stream, so that a lone client's rate does not depend on an election's outcome.
func (c *cluster) atLeader(stream js.Stream) js.JetStream {
	node := 0
	if c.replicas > 1 {
		node = must(strconv.Atoi(strings.TrimPrefix(must(stream.Info(ctx)).Cluster.Leader, "n")))
	}
	return c.client(node)
}

// flood publishes in windows for d, or until limit messages are stored. A latency is that of a whole window.
func flood(j js.JetStream, subject string, size, window, limit int, d time.Duration) (n int, times []time.Duration) {
	data := noise(size)
	for end := time.Now().Add(d); time.Now().Before(end) && n < limit; n += window {
		begun := time.Now()
		var last js.PubAckFuture
		for range window {
			last = must(j.PublishAsync(subject, data))
		}
		<-j.PublishAsyncComplete()
		times = append(times, time.Since(begun))
		// A refusal must not count as throughput.
		select {
		case <-last.Ok():
		case err := <-last.Err():
			log.Panic(err)
		}
	}
	return
}

func publishing(size, window int) workload {
	return func(c *cluster, d time.Duration) func() (int, []time.Duration) {
		stream, subject := c.stream(c.client(0), js.LimitsPolicy)
		j := c.atLeader(stream)
		return func() (int, []time.Duration) { return flood(j, subject, size, window, 1<<30, d) }
	}
}

func draining(retention js.RetentionPolicy) workload {
	return func(c *cluster, d time.Duration) func() (int, []time.Duration) {
		stream, subject := c.stream(c.client(0), retention)
		j := c.atLeader(stream)
		n, _ := flood(j, subject, 128, 500, 100_000, 2*d)
		consumer := must(j.CreateConsumer(ctx, stream.CachedInfo().Config.Name, js.ConsumerConfig{Durable: "c", AckPolicy: js.AckExplicitPolicy}))
		return func() (int, []time.Duration) {
			messages := must(consumer.Messages())
			defer messages.Stop()
			for range n - 1 {
				must(messages.Next()).Ack()
			}
			must(0, must(messages.Next()).DoubleAck(ctx))
			return n, nil
		}
	}
}

// endToEnd publishes at a fixed rate; latency runs from the moment a message was due until a worker has it.
func endToEnd(rate int) workload {
	return func(c *cluster, d time.Duration) func() (int, []time.Duration) {
		j := c.client(0, js.WithPublishAsyncMaxPending(1<<20))
		stream, subject := c.stream(c.client(1), js.WorkQueuePolicy)
		consumer := must(stream.CreateConsumer(ctx, js.ConsumerConfig{Durable: "c", AckPolicy: js.AckExplicitPolicy}))
		return func() (int, []time.Duration) {
			n, begun := int(d.Seconds()*float64(rate)), time.Now()
			times := make([]time.Duration, 0, n)
			var got atomic.Int64
			worker := must(consumer.Consume(func(m js.Msg) {
				times = append(times, time.Since(begun)-time.Duration(binary.BigEndian.Uint64(m.Data())))
				m.Ack()
				got.Add(1)
			}))
			for i := range n {
				due := time.Duration(i) * time.Second / time.Duration(rate)
				time.Sleep(due - time.Since(begun))
				must(j.PublishAsync(subject, binary.BigEndian.AppendUint64(make([]byte, 0, 128), uint64(due))[:128]))
			}
			for int(got.Load()) < n && time.Since(begun) < 5*d {
				time.Sleep(time.Millisecond)
			}
			worker.Stop()
			<-worker.Closed()
			return len(times), times
		}
	}
}

var small = noise(128)

func ownStream(c *cluster, j js.JetStream) func(int, int) {
	_, subject := c.stream(j, js.LimitsPolicy)
	return func(int, int) { must(j.Publish(ctx, subject, small)) }
}

const keys = 1000

func bucket(c *cluster, j js.JetStream) js.KeyValue {
	kv := must(j.CreateOrUpdateKeyValue(ctx, js.KeyValueConfig{Bucket: "b", Replicas: c.replicas}))
	if !c.filled {
		for i := range keys {
			must(kv.Put(ctx, fmt.Sprint("k", i), small))
		}
		c.filled = true
	}
	return kv
}

var rows = []struct {
	name string
	work workload
}{
	{"publish 128 B, 500 in flight", publishing(128, 500)},
	{"publish 16 kB, 100 in flight", publishing(16384, 100)},
	{"publish 1 MB, 8 in flight", publishing(1_000_000, 8)},
	{"publish one at a time", closedLoop(1, func(c *cluster, j js.JetStream) func(int, int) {
		stream, subject := c.stream(j, js.LimitsPolicy)
		j = c.atLeader(stream)
		return func(int, int) { must(j.Publish(ctx, subject, small)) }
	})},
	{"publish, 30 clients, 30 streams", closedLoop(30, ownStream)},
	{"consume and ack", draining(js.LimitsPolicy)},
	{"drain a work queue", draining(js.WorkQueuePolicy)},
	{"end to end at 2000/s", endToEnd(2000)},
	{"kv put, 15 clients", closedLoop(15, func(c *cluster, j js.JetStream) func(int, int) {
		kv := bucket(c, j)
		return func(client, i int) { must(kv.Put(ctx, fmt.Sprint("k", client, "-", i%100), small)) }
	})},
	{"kv get, 15 clients", closedLoop(15, func(c *cluster, j js.JetStream) func(int, int) {
		kv := bucket(c, j)
		return func(client, i int) { must(kv.Get(ctx, fmt.Sprint("k", (client*67+i*31)%keys))) }
	})},
	{"core 128 B, one subscriber", broadcasting(128, 5000, 1)},
	{"core 128 B, ten subscribers", broadcasting(128, 2000, 10)},
	{"core 16 kB, one subscriber", broadcasting(16384, 200, 1)},
	{"core request, 15 clients", closedLoop(15, requesting)},
	{"core connect, 15 clients", closedLoop(15, connecting)},
}

type result struct{ rate, cpu, p50, p99 float64 }

// warmUp repeats the workload. For about ten seconds V8 still compiles, and both followers get a copy of each publish.
func (c *cluster) warmUp(work workload, warm time.Duration) {
	for end := time.Now().Add(warm); time.Now().Before(end); {
		work(c, warm)()
	}
}

// measure returns zeros for a run that fails, and says why.
func measure(command string, nodes int, options string, work workload, warm, d time.Duration) result {
	c := start(command, nodes, options)
	defer c.stop()
	defer func() {
		if failure := recover(); failure != nil {
			fmt.Println("failed:", failure, "with", strings.Split(command, "\n")[0], options)
		}
	}()
	c.warmUp(work, warm)
	run := work(c, d)
	cpu, begun := c.cpu(), time.Now()
	n, times := run()
	r := result{rate: float64(n) / time.Since(begun).Seconds(), cpu: (c.cpu() - cpu) / float64(n)}
	if slices.Sort(times); len(times) > 0 {
		r.p50, r.p99 = times[len(times)/2].Seconds()*1e3, times[len(times)*99/100].Seconds()*1e3
	}
	return r
}

func main() {
	ours, peer := flag.String("ours", "", "this server's command, one word per line"), flag.String("peer", "nats-server", "nats-server's command")
	nodes, rounds := flag.Int("nodes", 3, "1 or 3"), flag.Int("rounds", 1, "the round with the median rate is shown")
	d, only := flag.Duration("time", 3*time.Second, "of each run"), flag.String("rows", "", "parts of names, with semicolons between")
	warm := flag.Duration("warm", 12*time.Second, "the same workload runs at least this long first, on every side")
	calls := flag.Int("calls", -1, "count this server's JavaScript calls instead, and list this many functions")
	unsynced := flag.Bool("default", false, "also nats-server with its default, which acks before it fsyncs")
	connections := flag.Int("connections", 0, "measure the memory and descriptors of this many connections instead")
	flag.Parse()
	if *connections > 0 {
		holdConnections("ours", *ours, *connections, *warm)
		holdConnections("nats-server", *peer, *connections, *warm)
		return
	}
	sides, names := [][2]string{{*ours, ""}, {*peer, "sync_interval: always"}}, "ours | nats-server syncing"
	if *unsynced {
		sides, names = append(sides, [2]string{*peer, ""}), names+" | nats-server"
	}
	if *calls >= 0 {
		fmt.Printf("%d node(s); JavaScript calls per operation: all nodes [each node]\n", *nodes)
	} else {
		fmt.Printf("%d node(s), TLS %t; per second, CPU µs each, p50 and p99 ms: %s | ratios of rates\n", *nodes, *secure, names)
	}
	for _, row := range rows {
		if !slices.ContainsFunc(strings.Split(*only, ";"), func(part string) bool { return strings.Contains(row.name, part) }) {
			continue
		}
		if *calls >= 0 {
			countCalls(row.name, *ours, *nodes, row.work, *warm, *d, *calls)
			continue
		}
		results := make([][]result, len(sides))
		for range *rounds {
			for i, side := range sides {
				results[i] = append(results[i], measure(side[0], *nodes, side[1], row.work, *warm, *d))
			}
		}
		line, ratios, first := fmt.Sprintf("%-32s", row.name), "", 0.0
		byRound := ""
		for round, own := range results[0] {
			byRound += fmt.Sprintf(" %.0f/%.0f", own.rate, results[1][round].rate)
		}
		for i, all := range results {
			slices.SortFunc(all, func(a, b result) int { return int(a.rate - b.rate) })
			r := all[len(all)/2]
			line += fmt.Sprintf(" %7.0f %6.1f %6.2f %7.2f |", r.rate, r.cpu, r.p50, r.p99)
			if i == 0 {
				first = r.rate
			} else {
				ratios += fmt.Sprintf(" %.2f", first/r.rate)
			}
		}
		fmt.Println(line + ratios + " | rounds:" + byRound)
	}
}
