// Counts JavaScript calls per operation, in servers that have preloaded call_counter.ts.
package main

import (
	"cmp"
	"fmt"
	"log"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// calls returns the calls of each function on one node since the last time.
func (c *cluster) calls(node int) map[string]float64 {
	path := fmt.Sprintf("%s/n%d.conf.calls", c.dir, node)
	must(0, c.procs[node].Process.Signal(syscall.SIGWINCH))
	for range 3000 {
		time.Sleep(10 * time.Millisecond)
		if text, err := os.ReadFile(path); err == nil {
			must(0, os.Remove(path))
			counts := map[string]float64{}
			for line := range strings.Lines(string(text)) {
				count, function, _ := strings.Cut(strings.TrimSpace(line), "\t")
				counts[function] += float64(must(strconv.Atoi(count)))
			}
			return counts
		}
	}
	log.Panic("no call counts in ", path)
	return nil
}

func countCalls(name, command string, nodes int, work workload, warm, d time.Duration, listed int) {
	c := start(command, nodes, "")
	defer c.stop()
	c.warmUp(work, warm)
	run := work(c, d)
	for node := range nodes {
		c.calls(node)
	}
	n, _ := run()
	functions, perNode, total := map[string]float64{}, make([]float64, nodes), 0.0
	for node := range nodes {
		for function, count := range c.calls(node) {
			share := count / float64(n)
			functions[function] += share
			perNode[node] += share
			total += share
		}
	}
	fmt.Printf("%-32s %6.0f %.0f, of %d operations\n", name, total, perNode, n)
	names := slices.SortedFunc(maps.Keys(functions), func(a, b string) int { return cmp.Compare(functions[b], functions[a]) })
	for _, function := range names[:min(listed, len(names))] {
		fmt.Printf("%10.2f %s\n", functions[function], function)
	}
}
