package main

import (
	"fmt"
	"os"
	"regexp"
	"strconv"
	"time"
)

// usage returns the first server's resident kilobytes and open descriptors.
func (c *cluster) usage() (kilobytes, descriptors int) {
	folder := fmt.Sprint("/proc/", c.procs[0].Process.Pid)
	resident := regexp.MustCompile(`VmRSS:\s+(\d+)`).FindSubmatch(must(os.ReadFile(folder + "/status")))
	return must(strconv.Atoi(string(resident[1]))), len(must(os.ReadDir(folder + "/fd")))
}

// holdConnections prints what idle connections with one subscription each cost a standalone server.
func holdConnections(name, command string, count int, settling time.Duration) {
	c := start(command, 1, "")
	defer c.stop()
	kilobytesBefore, descriptorsBefore := c.usage()
	for i := range count {
		nc := c.client(0).Conn()
		must(nc.SubscribeSync(fmt.Sprint("device.", i)))
		must(0, nc.Flush())
	}
	time.Sleep(settling)
	kilobytes, descriptors := c.usage()
	fmt.Printf("%d connections, TLS %t, %s: %d MB resident, %d kB and %.1f descriptors each\n", count, *secure, name,
		kilobytes/1024, (kilobytes-kilobytesBefore)/count, float64(descriptors-descriptorsBefore)/float64(count))
}
